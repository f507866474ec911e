package measure

import (
	"encoding/json"
	"encoding/xml"
	"slices"
	"strings"
	"testing"

	"tandem/bench/peers/loop"
)

func example() Report {
	setup := Setup{Systems: []SystemInfo{{Name: Baseline}, {Name: "nats", StaleReads: true}}, CallerCounts: []int{64}}

	var samples []loop.Sample
	for round, rates := range [][2]float64{{1000, 1000}, {6000, 2000}, {4000, 8000}} {
		for i, s := range setup.Systems {
			samples = append(samples, loop.Sample{System: s.Name, Operation: loop.Read, Callers: 64, Round: round, Requests: 1,
				Rate: rates[i], P99: float64(round), Max: float64(10 * round)})
		}
	}

	return NewReport(setup, samples, []Trial{
		{System: "nats", Fault: Kill, WriteGap: 4000, ReadGap: 10},
		{System: "nats", Fault: Kill, WriteGap: 7000, ReadGap: 30},
	})
}

func TestSummaries(t *testing.T) {
	r := example()
	if len(r.Throughput) != 2 || len(r.Failover) != 1 {
		t.Fatalf("got %+v", r)
	}

	// Ratio is computed for each round. Dividing the median rates instead would give 2.
	want := ThroughputSummary{System: r.Setup.Systems[1], Operation: loop.Read, Callers: 64, Rate: Spread{2000, 1000, 8000},
		Ratio: Spread{1, 0.5, 3}, P99: 1, Max: 20}
	if got := r.Throughput[1]; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := r.Failover[0]; got.WriteGap != (Spread{5500, 4000, 7000}) || got.ReadGap != (Spread{20, 10, 30}) {
		t.Errorf("got %+v", got)
	}
}

func TestTargetsCompareEqualLoads(t *testing.T) {
	setup := Setup{Systems: []SystemInfo{{Name: Baseline}, {Name: Direct}, {Name: "nats"}}, CallerCounts: []int{64, 256}}
	r := NewReport(setup, []loop.Sample{
		{System: Baseline, Operation: loop.Create, Callers: 64, Rate: 100},
		{System: Direct, Operation: loop.Create, Callers: 64, Rate: 150, ClientMemory: 99},
		{System: "nats", Operation: loop.Create, Callers: 64, Rate: 100},
		{System: Direct, Operation: loop.Create, Callers: 256, Rate: 210, ClientMemory: 30},
		{System: "nats", Operation: loop.Create, Callers: 256, Rate: 200},
		{System: "nats", Operation: loop.Read, Callers: 256, Rate: 200},
	}, nil)

	want := []Target{{"creates, ratio to nats", 64, 1.1, 1.5, true},
		{"creates over REST, ratio to nats", 64, 0.63, 1, true}, {"creates, ratio to nats", 256, 1.1, 1.05, false},
		{"client's peak memory, MiB", 256, 64, 30, true}}
	if !slices.Equal(r.Targets, want) {
		t.Errorf("got %+v, want %+v", r.Targets, want)
	}
	if text := strings.Join(strings.Fields(Text(r)), " "); !strings.Contains(text, "256 1.1 1.05 MISSED") {
		t.Errorf("the missed target is not in %s", text)
	}
	if chart := Chart(r); strings.Count(chart, directColor) != 2 || strings.Count(chart, "<g ") != 2 {
		t.Errorf("want two panels with a direct bar each, got %s", chart)
	}
}

func TestFailedRequestsFailTheRun(t *testing.T) {
	r := example()
	if s, failed := r.Failure(); failed {
		t.Errorf("got the failure %+v", s)
	}

	r.Samples[1] = loop.Sample{System: "nats", Operation: loop.Read, Callers: 64, Failed: 3}
	r = NewReport(r.Setup, r.Samples, nil)
	if s, failed := r.Failure(); !failed || s.System != "nats" || r.Throughput[1].Failed != 3 {
		t.Errorf("got %+v, %v", s, failed)
	}
	if _, err := json.Marshal(r); err != nil {
		t.Errorf("a rate of zero: %v", err)
	}
}

func TestText(t *testing.T) {
	text := strings.Join(strings.Fields(Text(example())), " ")
	for _, want := range []string{"read tandem 4000 1000–6000", "read nats* 2000", "1.00 0.50–3.00",
		"kill nats 5500 4000–7000 20* 10–30", staleNote} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing from %s", want, text)
		}
	}
}

func TestSpaceIsComparedAfterTheUpdates(t *testing.T) {
	setup := Setup{Systems: []SystemInfo{{Name: Baseline}}, CallerCounts: []int{64}}
	r := NewReport(setup, []loop.Sample{
		{System: Baseline, Operation: loop.Update, Callers: 64, Round: 1, Disk: 600, Memory: 1000},
		{System: Baseline, Operation: loop.Update, Callers: 64, Round: 2, Disk: 700, Memory: 1200},
		{System: Baseline, Operation: loop.Create, Callers: 64, Round: 1, Disk: 9999, Memory: 9999},
	}, nil)

	text := strings.Join(strings.Fields(Text(r)), " ")
	if want := "memory min–max tandem 650 600–700 1100 1000–1200"; !strings.HasSuffix(text, want) {
		t.Errorf("got %s, want the ending %q", text, want)
	}
}

func TestAnEmulatedDiskIsReported(t *testing.T) {
	fast := example()
	setup := fast.Setup
	setup.SyncDelay = "2ms"
	slow := NewReport(setup, fast.Samples, nil)

	for _, render := range []func(Report) string{Text, Chart} {
		if strings.Contains(render(fast), "emulated") || !strings.Contains(render(slow), "takes 2ms longer") {
			t.Errorf("want a note only in the second of\n%s\n%s", render(fast), render(slow))
		}
	}
	if len(slow.Targets) > 0 {
		t.Errorf("got the fast disk's targets %v", slow.Targets)
	}
}

func TestSignUpsHaveTheirOwnRatio(t *testing.T) {
	r := NewReport(Setup{Systems: []SystemInfo{{Name: Baseline}, {Name: "postgres"}}, CallerCounts: []int{16}}, []loop.Sample{
		{System: Baseline, Operation: loop.Create, Callers: 16, Rate: 400},
		{System: Baseline, Operation: SignUp, Callers: 16, Rate: 100},
		{System: "postgres", Operation: SignUp, Callers: 16, Rate: 200},
	}, nil)
	if text := Text(r); !strings.Contains(text, "0.50–0.50") || !strings.Contains(text, "unique emails") {
		t.Errorf("got %s", text)
	}
}

func TestChart(t *testing.T) {
	chart := Chart(example())

	var image struct {
		Panels []struct {
			Bars []struct {
				Width float64 `xml:"width,attr"`
			} `xml:"rect"`
		} `xml:"g"`
	}
	if err := xml.Unmarshal([]byte(chart), &image); err != nil || len(image.Panels) != 2 {
		t.Fatalf("got %+v, %v", image, err)
	}
	if bars := image.Panels[0].Bars; len(bars) != 2 || bars[0].Width != 2*bars[1].Width {
		t.Errorf("got the bars %v, want the first twice as long as the second", bars)
	}
	if !strings.Contains(chart, ">2,000*<") || !strings.Contains(chart, staleNote) {
		t.Errorf("stale reads are not marked in %s", chart)
	}
}

func TestCounterTargetsDependOnTheDisk(t *testing.T) {
	samples := []loop.Sample{
		{System: Baseline, Operation: loop.Increment, Callers: 16, Rate: 500, Max: 251},
		{System: "postgres", Operation: loop.Increment, Callers: 16, Rate: 100, Failed: 1},
	}
	own := []Target{{"failed increments over REST", 16, 0, 0, true}, {"slowest increment over REST, ms", 16, 250, 251, false}}
	const ratio = "increments over REST, ratio to postgres"

	for delay, want := range map[string][]Target{"": {{ratio, 16, 3, 5, true}}, "2ms": {{ratio, 16, 8, 5, false}}, "9ms": nil} {
		r := NewReport(Setup{Systems: []SystemInfo{{Name: Baseline}, {Name: "postgres"}}, SyncDelay: delay}, samples, nil)
		if !slices.Equal(r.Targets, slices.Concat(own, want)) || !strings.Contains(Text(r), "Counter: 16 callers") {
			t.Errorf("delay %q: got %s", delay, Text(r))
		}
	}
}
