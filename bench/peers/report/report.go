// Package report summarizes a comparison as tables, as JSON and as a chart.
package report

import (
	"cmp"
	"slices"

	"tandem/bench/peers/measure"
)

// Baseline is the system that the others are compared with: each ratio is its rate divided by another system's.
const Baseline = "tandem"

// Setup describes a comparison.
type Setup struct {
	Systems []System `json:"systems"`
	Cores   int      `json:"cores"`
	Callers int      `json:"callers"`
	Users   int      `json:"users"`
	Rounds  int      `json:"rounds"`
	Seconds float64  `json:"seconds"` // how long each operation runs in a round
	Trials  int      `json:"trials"`
}

// System is a store that took part.
type System struct {
	Name       string `json:"name"`
	Version    string `json:"version"`
	StaleReads bool   `json:"staleReads"`
}

// Report has the summaries of a comparison, and the measurements behind them.
type Report struct {
	Setup      Setup            `json:"setup"`
	Throughput []Throughput     `json:"throughput,omitempty"`
	Failover   []Failover       `json:"failover,omitempty"`
	Samples    []measure.Sample `json:"samples,omitempty"`
	Trials     []measure.Trial  `json:"trials,omitempty"`
}

// Spread summarizes the values of several rounds or trials.
type Spread struct {
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
}

// Throughput summarizes the rounds of one operation on one system.
type Throughput struct {
	System    System `json:"system"`
	Operation string `json:"operation"`
	Failed    int    `json:"failed"`

	Rate  Spread `json:"perSecond"`
	Ratio Spread `json:"tandemRatio,omitzero"` // Tandem's rate divided by this system's, computed for each round
	// P50, P99, ServerCPU and ClientCPU are medians over the rounds.
	P50       float64 `json:"p50Ms"`
	P99       float64 `json:"p99Ms"`
	Max       float64 `json:"maxMs"`
	ServerCPU float64 `json:"serverCpuMicros"`
	ClientCPU float64 `json:"clientCpuMicros"`
}

// Failover summarizes the trials of one fault on one system.
type Failover struct {
	System   System `json:"system"`
	Fault    string `json:"fault"`
	WriteGap Spread `json:"writeGapMs"`
	ReadGap  Spread `json:"readGapMs"`
}

// New summarizes the measurements.
func New(setup Setup, samples []measure.Sample, trials []measure.Trial) Report {
	r := Report{Setup: setup, Samples: samples, Trials: trials}

	for _, operation := range []string{measure.Create, measure.Update, measure.Read} {
		baseline := selectSamples(samples, Baseline, operation)
		for _, s := range setup.Systems {
			if own := selectSamples(samples, s.Name, operation); len(own) > 0 {
				r.Throughput = append(r.Throughput, summarizeRounds(s, own, baseline))
			}
		}
	}

	for _, fault := range []string{measure.Kill, measure.Pause} {
		for _, s := range setup.Systems {
			var writes, reads []float64
			for _, t := range trials {
				if t.System == s.Name && t.Fault == fault {
					writes, reads = append(writes, t.WriteGap), append(reads, t.ReadGap)
				}
			}
			if len(writes) > 0 {
				r.Failover = append(r.Failover, Failover{s, fault, spreadOf(writes), spreadOf(reads)})
			}
		}
	}
	return r
}

// Failure returns a sample with failed requests, and false if there is none.
func (r Report) Failure() (measure.Sample, bool) {
	for _, s := range r.Samples {
		if s.Failed > 0 || s.Requests == 0 {
			s.Failure = cmp.Or(s.Failure, "no request was sent")
			return s, true
		}
	}
	return measure.Sample{}, false
}

func selectSamples(samples []measure.Sample, system, operation string) []measure.Sample {
	return slices.DeleteFunc(slices.Clone(samples), func(s measure.Sample) bool {
		return s.System != system || s.Operation != operation
	})
}

func summarizeRounds(system System, own, baseline []measure.Sample) Throughput {
	t := Throughput{System: system, Operation: own[0].Operation}

	var rates, ratios, p50s, p99s, servers, clients []float64
	for _, s := range own {
		t.Failed += s.Failed
		t.Max = max(t.Max, s.Max)
		rates = append(rates, s.Rate)
		p50s, p99s = append(p50s, s.P50), append(p99s, s.P99)
		servers, clients = append(servers, s.ServerCPU), append(clients, s.ClientCPU)

		for _, b := range baseline {
			if b.Round == s.Round && s.System != Baseline && s.Rate > 0 {
				ratios = append(ratios, b.Rate/s.Rate)
			}
		}
	}

	t.Rate, t.Ratio = spreadOf(rates), spreadOf(ratios)
	t.P50, t.P99 = spreadOf(p50s).Median, spreadOf(p99s).Median
	t.ServerCPU, t.ClientCPU = spreadOf(servers).Median, spreadOf(clients).Median
	return t
}

func spreadOf(values []float64) Spread {
	n := len(values)
	if n == 0 {
		return Spread{}
	}

	sorted := slices.Sorted(slices.Values(values))
	return Spread{Median: (sorted[(n-1)/2] + sorted[n/2]) / 2, Min: sorted[0], Max: sorted[n-1]}
}
