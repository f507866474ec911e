package report

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/target"
	"tandem/bench/workload"
)

func TestFaultsOnTheTimelineShowTheirOutage(t *testing.T) {
	at := func(n int) time.Duration { return time.Duration(n) * time.Millisecond }
	o := load.Outcome{Tally: load.NewTally(at(250), at(100)), From: at(1000), Events: []load.Event{{At: at(1100), Kind: "kill",
		Text: "kill db-1"}}}
	// One response every 10 ms. Those for the users of cell 1 are failures from 1.1 s to 1.7 s, and there are no
	// responses from 1.2 s to 1.4 s.
	for i := range 200 {
		s := target.Sample{Phase: workload.PhaseRun, Op: workload.Operation{Kind: workload.OpGet}, Intended: at(1000 + 10*i), Sent: at(1000 + 10*i),
			Done: at(1001 + 10*i), Status: 200, Cell: i % 2}
		s.Failed = s.Cell == 1 && i >= 11 && i < 70
		if s.Failed {
			s.Status = 503
		}
		if i < 20 || i >= 40 {
			o.Tally = load.AddSample(o.Tally, s)
		}
	}
	f := faultsOf(o)
	if len(f) != 1 || f[0].At != at(100) || f[0].Outage != at(601) || f[0].Gap < at(200) || f[0].Gap > at(230) ||
		f[0].Failed == 0 {
		t.Errorf("got %+v, want one fault at 100 ms with failures, an outage of 601 ms and a gap of 200 to 230 ms", f)
	}
}

func TestFaultsExcuseTheSameRequestsAsTheSummary(t *testing.T) {
	o := load.Outcome{
		Tally:      load.NewTally(250*time.Millisecond, time.Second),
		Events:     []load.Event{{Kind: cluster.FaultKill}},
		Stalls:     []load.Stall{{From: time.Second, To: 2 * time.Second}},
		DiskStalls: []load.Stall{{From: 3 * time.Second, To: 4 * time.Second}},
	}
	for _, start := range []time.Duration{time.Second, 3 * time.Second, 5 * time.Second} {
		o.Tally = load.AddSample(o.Tally, target.Sample{Phase: workload.PhaseRun, Op: workload.Operation{Kind: workload.OpGet},
			Intended: start, Sent: start, Done: start + time.Second, Status: 200})
	}

	if summary, _ := check.Budget(o); summary.OverBudget != 1 {
		t.Errorf("the summary has %d requests over budget, want 1", summary.OverBudget)
	}
	if got := faultsOf(o)[0].OverBudget; got != 1 {
		t.Errorf("the fault has %d requests over budget, want 1", got)
	}
}

func TestEachOutcomeHasARow(t *testing.T) {
	get := Operation{Phase: "run", Kind: "get", Outcomes: map[string]uint64{"status 200": 1031, "status 404": 70}}
	dir := t.TempDir()
	if err := Publish(Report{Operations: []Operation{get}}, dir, "", nil); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(dir, "report.html"))
	if err != nil {
		t.Fatal(err)
	}

	const want = "<tr><td>run get<td>status 200<td>1031</tr><tr><td>run get<td>status 404<td>70</tr>"
	if !strings.Contains(string(page), want) {
		t.Errorf("the page lacks %s:\n%s", want, page)
	}
}

func TestReadBackOmitsChecksNotMade(t *testing.T) {
	for _, c := range []struct {
		back load.ReadBack
		want string
	}{
		{load.ReadBack{}, ""},
		{load.ReadBack{Attempted: true, Present: 7}, "7 users of this run"},
		{load.ReadBack{Attempted: true, Present: 7, Counted: true, Count: 9, Walked: true},
			"7 users of this run, COUNT is 9, each is listed once"},
		{load.ReadBack{Attempted: true, Present: 7, Unreadable: 2}, "2 users could not be read back; "},
	} {
		if got := describeReadBack(c.back); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.back, got, c.want)
		}
	}
}

func TestNodesTouchedAreTabulated(t *testing.T) {
	if got, want := fmt.Sprint(touchedOf(map[string]map[int]uint64{workload.OpGet: {2: 7}})), "map[get:[0 0 7]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// An outage that never ends lasts until the last request, and each outage is attributed only to the latest fault.
func TestOutagesBelongToOneFault(t *testing.T) {
	tl := load.NewTally(250*time.Millisecond, time.Second)
	for ms := 0; ms < 10_000; ms += 10 {
		at := time.Duration(ms) * time.Millisecond
		s := target.Sample{Phase: workload.PhaseRun, Op: workload.Operation{Kind: workload.OpGet}, Cell: ms / 10 % 4, Intended: at, Sent: at,
			Done: at + time.Millisecond, Status: 200}
		s.Failed = ms >= 5000 || ms >= 2000 && ms < 3000
		if s.Failed {
			s.Status, s.Err, s.Done = 503, "status 503", at+300*time.Millisecond
		}
		tl = load.AddSample(tl, s)
	}
	events := []load.Event{{At: time.Second, Kind: cluster.FaultPause}, {At: 2 * time.Second, Kind: cluster.FaultKill},
		{At: 4 * time.Second, Kind: cluster.FaultStart, Heal: true}, {At: 5 * time.Second, Kind: cluster.FaultKill}}
	list := faultsOf(load.Outcome{Tally: tl, Events: events})
	for i, want := range []struct{ gap, beyond int }{{0, 0}, {1000, 100}, {0, 0}, {5300, 500}} {
		gap, outage := list[i].Gap.Milliseconds(), list[i].Outage.Milliseconds()
		if gap < int64(want.gap)-50 || gap > int64(want.gap)+50 || outage < int64(want.gap)-50 ||
			outage > int64(want.gap)+350 || list[i].OverBudget != want.beyond {
			t.Errorf("fault %d: got a total outage of %d ms, a partial outage of %d ms and %d requests over budget; want about %+v",
				i, gap, outage,
				list[i].OverBudget, want)
		}
	}
}

// If requests for a group of users (a cell) failed before a fault, and the group gets no further request until long
// after the fault, that outage does not count against the fault.
func TestOutagesBeginWithTheirOwnFault(t *testing.T) {
	tl, at := load.NewTally(250*time.Millisecond, time.Second),
		func(s int) time.Duration { return time.Duration(s) * time.Second }
	for _, s := range []target.Sample{
		{Phase: workload.PhaseRun, Op: workload.Operation{Kind: workload.OpGet}, Cell: 1, Intended: at(1), Sent: at(1), Done: at(2), Failed: true,
			Err: "status 503"},
		{Phase: workload.PhaseRun, Op: workload.Operation{Kind: workload.OpGet}, Cell: 2, Intended: at(5), Sent: at(5), Done: at(6), Failed: true,
			Err: "status 503"},
		{Phase: workload.PhaseRun, Op: workload.Operation{Kind: workload.OpGet}, Cell: 2, Intended: at(6), Sent: at(6), Done: at(7), Status: 200},
		{Phase: workload.PhaseRun, Op: workload.Operation{Kind: workload.OpGet}, Cell: 1, Intended: at(9), Sent: at(9), Done: at(9), Status: 200},
	} {
		tl = load.AddSample(tl, s)
	}
	list := faultsOf(load.Outcome{Tally: tl, Events: []load.Event{{At: at(1), Kind: cluster.FaultKill},
		{At: at(4), Kind: cluster.FaultCut},
		{At: at(8), Kind: cluster.FaultPause}}})
	for i, want := range []time.Duration{at(3), at(2), 0} {
		if list[i].Outage != want {
			t.Errorf("fault %d: got a partial outage of %v, want %v", i, list[i].Outage, want)
		}
	}
}
