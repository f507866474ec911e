package measure

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"tandem/bench/peers/loop"
)

// The systems that the others are compared with: each ratio is the rate of one of them divided by another system's.
const (
	Baseline = "tandem" // over REST
	Direct   = "tandem-direct"
)

// Setup describes a comparison.
type Setup struct {
	Systems []SystemInfo `json:"systems"`
	Cores   int          `json:"cores"`
	Callers int          `json:"callers"` // the first of CallerCounts
	Users   int          `json:"users"`
	Rounds  int          `json:"rounds"`
	Seconds float64      `json:"seconds"` // how long each operation runs in a round
	Trials  int          `json:"trials"`

	CallerCounts []int `json:"callerCounts"`
	Accounts     bool  `json:"accounts"`

	ReadSeconds    float64 `json:"readSeconds,omitzero"` // replaces Seconds for reads
	CounterSeconds float64 `json:"counterSeconds,omitzero"`
	CounterPool    int     `json:"counterPool,omitzero"` // see system.Site

	SyncDelay string `json:"syncDelay,omitempty"` // what bench/fault/syncdelay adds to each durable write
}

// SystemInfo is a store that took part.
type SystemInfo struct {
	Name       string `json:"name"`
	Version    string `json:"version"`
	StaleReads bool   `json:"staleReads"`
}

// Report has the summaries of a comparison, and the measurements behind them.
type Report struct {
	Setup      Setup               `json:"setup"`
	Throughput []ThroughputSummary `json:"throughput,omitempty"`
	Counter    []ThroughputSummary `json:"counter,omitempty"`
	Jobs       []ThroughputSummary `json:"jobs,omitempty"`
	Targets    []Target            `json:"targets,omitempty"`
	Failover   []FailoverSummary   `json:"failover,omitempty"`
	Samples    []loop.Sample       `json:"samples,omitempty"`
	Trials     []Trial             `json:"trials,omitempty"`
	SickTrials []SickTrial         `json:"sickTrials,omitempty"`
}

// Spread summarizes the values of several rounds or trials.
type Spread struct {
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
}

// ThroughputSummary summarizes the rounds of one operation on one system, with one number of callers.
type ThroughputSummary struct {
	System    SystemInfo `json:"system"`
	Operation string     `json:"operation"`
	Callers   int        `json:"callers"`
	Failed    int        `json:"failed"`

	Rate  Spread `json:"perSecond"`
	Ratio Spread `json:"tandemRatio,omitzero"` // Tandem's rate divided by this system's, computed for each round

	DirectRatio  Spread  `json:"directRatio,omitzero"`   // the same for the direct transport
	ClientMemory float64 `json:"clientPeakMiB,omitzero"` // the highest of all rounds

	// P50, P99, ServerCPU and ClientCPU are medians over the rounds.
	P50       float64 `json:"p50Ms"`
	P99       float64 `json:"p99Ms"`
	Max       float64 `json:"maxMs"`
	ServerCPU float64 `json:"serverCpuMicros"`
	ClientCPU float64 `json:"clientCpuMicros"`

	// What the servers take when the operation ends; see loop.Sample.
	Disk   Spread `json:"diskMiB,omitzero"`
	Memory Spread `json:"memoryMiB,omitzero"`
}

// FailoverSummary summarizes the trials of one fault on one system.
type FailoverSummary struct {
	System   SystemInfo `json:"system"`
	Fault    string     `json:"fault"`
	WriteGap Spread     `json:"writeGapMs"`
	ReadGap  Spread     `json:"readGapMs"`
}

// NewReport summarizes the measurements.
func NewReport(setup Setup, samples []loop.Sample, trials []Trial) Report {
	r := Report{Setup: setup, Samples: samples, Trials: trials}

	for _, callers := range setup.CallerCounts {
		for _, operation := range []string{loop.Create, loop.Update, loop.Read, SignUp} {
			r.Throughput = append(r.Throughput, summarizeLoad(setup.Systems, samples, operation, callers)...)
		}
	}
	if !setup.Accounts && setup.SyncDelay == "" { // the goals are for small users on a fast disk
		r.Targets = targetsOf(r.Throughput)
	}

	r.Counter = summarizeLoad(setup.Systems, samples, loop.Increment, CounterCallers)
	r.Targets = append(r.Targets, counterTargets(r.Counter, setup.SyncDelay)...)

	for _, job := range []string{importJob, exportJob, restoreJob, indexJob, loop.Login} {
		r.Jobs = append(r.Jobs, summarizeLoad(setup.Systems, samples, job, 1)...)
	}

	for _, fault := range []string{Kill, Pause} {
		for _, s := range setup.Systems {
			var writes, reads []float64
			for _, t := range trials {
				if t.System == s.Name && t.Fault == fault {
					writes, reads = append(writes, t.WriteGap), append(reads, t.ReadGap)
				}
			}
			if len(writes) > 0 {
				r.Failover = append(r.Failover, FailoverSummary{s, fault, spreadOf(writes), spreadOf(reads)})
			}
		}
	}
	return r
}

// Failure returns a sample with failed requests, and false if there is none.
func (r Report) Failure() (loop.Sample, bool) {
	for _, s := range r.Samples {
		if s.Failed > 0 || s.Requests == 0 {
			s.Failure = cmp.Or(s.Failure, "no request was sent")
			return s, true
		}
	}
	return loop.Sample{}, false
}

func samplesOf(samples []loop.Sample, system string) []loop.Sample {
	return slices.DeleteFunc(slices.Clone(samples), func(s loop.Sample) bool { return s.System != system })
}

// rowsWith returns the summaries for a number of callers.
func rowsWith(rows []ThroughputSummary, callers int) []ThroughputSummary {
	return slices.DeleteFunc(slices.Clone(rows), func(t ThroughputSummary) bool { return t.Callers != callers })
}

// summarizeLoad returns a summary for each system that has samples of an operation with a number of callers.
func summarizeLoad(systems []SystemInfo, samples []loop.Sample, operation string, callers int) (
	rows []ThroughputSummary) {
	rivals := slices.DeleteFunc(slices.Clone(samples), func(s loop.Sample) bool {
		return s.Callers != callers || s.Operation != operation
	})
	for _, s := range systems {
		if own := samplesOf(rivals, s.Name); len(own) > 0 {
			rows = append(rows, summarizeRounds(s, own, rivals))
		}
	}
	return rows
}

// summarizeRounds summarizes a system's own samples. rivals has those of all systems under the same load.
func summarizeRounds(system SystemInfo, own, rivals []loop.Sample) ThroughputSummary {
	t := ThroughputSummary{System: system, Operation: own[0].Operation, Callers: own[0].Callers}

	ratios := map[string][]float64{} // by the rival
	var rates, p50s, p99s, servers, clients, disks, memories []float64
	for _, s := range own {
		t.Failed += s.Failed
		t.Max = max(t.Max, s.Max)
		t.ClientMemory = max(t.ClientMemory, s.ClientMemory)
		rates = append(rates, s.Rate)
		p50s, p99s = append(p50s, s.P50), append(p99s, s.P99)
		servers, clients = append(servers, s.ServerCPU), append(clients, s.ClientCPU)
		disks, memories = append(disks, s.Disk), append(memories, s.Memory)

		for _, b := range rivals {
			if b.Round == s.Round && b.System != s.System && s.Rate > 0 {
				ratios[b.System] = append(ratios[b.System], b.Rate/s.Rate)
			}
		}
	}

	t.Rate = spreadOf(rates)
	t.Ratio, t.DirectRatio = spreadOf(ratios[Baseline]), spreadOf(ratios[Direct])
	t.P50, t.P99 = spreadOf(p50s).Median, spreadOf(p99s).Median
	t.ServerCPU, t.ClientCPU = spreadOf(servers).Median, spreadOf(clients).Median
	t.Disk, t.Memory = spreadOf(disks), spreadOf(memories)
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

// staleNote is the footnote for figures of reads that are not linearizable.
const staleNote = "* not linearizable: may return an outdated value"

// setupNotes returns the lines that explain both the tables and the chart.
func setupNotes(r Report) []string {
	notes := []string{"tandem: REST, through a gateway. tandem-direct: the Go client, straight to the nodes."}
	if r.Setup.SyncDelay != "" {
		notes = append(notes, "The disk is emulated: each durable write takes "+r.Setup.SyncDelay+" longer.")
	}
	if slices.ContainsFunc(r.Samples, func(s loop.Sample) bool { return s.Operation == SignUp }) {
		notes = append(notes, "A sign-up creates an account in a new cluster that enforces unique emails.")
	}
	return notes
}

// timeoutsNote lists each system's failure timeout, which mostly determines the length of its failover.
const timeoutsNote = "Failure timeouts: tandem 120 ms, etcd 1 s, etcd-fast 100 ms, nats 4 to 9 s"

// Text returns the report as tables.
func Text(r Report) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight) // a line without tabs ends a table
	for _, s := range r.Setup.Systems {
		fmt.Fprintf(w, "%s: %s\n", s.Name, s.Version)
	}
	fmt.Fprintln(w, "Writes are synced on two nodes. Tandem and PostgreSQL keep two replicas; etcd and NATS keep three.")
	fmt.Fprintln(w, strings.Join(setupNotes(r), "\n"))
	fmt.Fprintf(w, "Servers and client share %d cores, so a client's CPU time lowers its system's rate too.\n",
		r.Setup.Cores)

	users := "users"
	if r.Setup.Accounts {
		users = "accounts"
	}
	for _, callers := range r.Setup.CallerCounts {
		rows := rowsWith(r.Throughput, callers)
		if len(rows) == 0 {
			continue
		}
		fmt.Fprintf(w, "\nThroughput: %d callers, %d %s; medians of %d × %g s; CPU time in µs per request\n",
			callers, r.Setup.Users, users, r.Setup.Rounds, r.Setup.Seconds)
		if r.Setup.ReadSeconds > 0 {
			fmt.Fprintf(w, "Reads run for %g s.\n", r.Setup.ReadSeconds)
		}
		writeThroughput(w, rows)
		fmt.Fprint(w, "\nSpace of all servers after the updates, in MiB\n")
		writeFootprints(w, rows)
	}
	if len(r.Counter) > 0 {
		fmt.Fprintf(w, "\nCounter: %d callers increment one account, with a condition; medians of %d × %g s\n",
			CounterCallers, r.Setup.Rounds, r.Setup.CounterSeconds)
		fmt.Fprintf(w, "PostgreSQL serves %d at a time. Each round without failures ended with the exact balance.\n",
			r.Setup.CounterPool)
		writeThroughput(w, r.Counter)
	}
	if len(r.Jobs) > 0 {
		fmt.Fprintf(w, "\nJobs: %d accounts, and one caller's login; medians of %d; above a ratio of 1, Tandem is faster\n",
			r.Setup.Users, r.Setup.Rounds)
		writeJobs(w, r.Jobs)
	}
	if len(r.Targets) > 0 {
		fmt.Fprint(w, "\nTargets; of the direct transport unless they name REST\n")
		writeTargets(w, r.Targets)
	}
	if len(r.Failover) > 0 {
		fmt.Fprintf(w, "\nFailover: the longest time without a success after a fault of the leader, in ms; medians of %d\n",
			r.Setup.Trials)
		writeFailover(w, r.Failover)
	}
	if len(r.SickTrials) > 0 {
		fmt.Fprintf(w, "\nSick leader: requests are late unless they succeed within %v; medians of %d × %v\n",
			probeTimeout, r.Setup.Trials, sickFor)
		writeSickness(w, r.Setup.Systems, r.SickTrials)
		for _, s := range Sicknesses {
			fmt.Fprintf(w, "%s: stopped for %v of every %v\n", s.Name, s.Stopped, s.Stopped+s.Running)
		}
	}
	if len(r.Failover)+len(r.SickTrials) > 0 {
		fmt.Fprint(w, "\n"+timeoutsNote+"\n")
	}

	if hasStaleReads(r) {
		fmt.Fprint(w, "\n"+staleNote+"\n")
	}
	_ = w.Flush() // writing to a string cannot fail
	return b.String()
}

func writeThroughput(w io.Writer, rows []ThroughputSummary) {
	fmt.Fprintln(w, "\tsystem\tper s\tmin–max\tp50 ms\tp99 ms\tmax ms\tserver CPU\tclient CPU\tfailed\t"+
		"REST's ratio\tmin–max\tdirect ratio\tmin–max\t")

	for _, t := range rows {
		ratio := ratioCells(t.Ratio) + "\t" + ratioCells(t.DirectRatio)
		fmt.Fprintf(w, "%s\t%s\t%.0f\t%.0f–%.0f\t%.1f\t%.1f\t%.0f\t%.1f\t%.1f\t%d\t%s\t\n",
			t.Operation, t.System.Name+mark(t.System, t.Operation == loop.Read), t.Rate.Median, t.Rate.Min, t.Rate.Max,
			t.P50, t.P99, t.Max, t.ServerCPU, t.ClientCPU, t.Failed, ratio)
	}
}

// writeFootprints compares the systems after their updates, when they all have the same users.
func writeFootprints(w io.Writer, rows []ThroughputSummary) {
	fmt.Fprintln(w, "system\tdisk\tmin–max\tmemory\tmin–max\t")

	for _, t := range rows {
		if t.Operation == loop.Update && t.Disk.Max > 0 {
			fmt.Fprintf(w, "%s\t%.0f\t%.0f–%.0f\t%.0f\t%.0f–%.0f\t\n", t.System.Name,
				t.Disk.Median, t.Disk.Min, t.Disk.Max, t.Memory.Median, t.Memory.Min, t.Memory.Max)
		}
	}
}

// ratioCells returns two cells of a table, which are empty if there is no ratio.
func ratioCells(r Spread) string {
	if r.Max == 0 {
		return "\t"
	}
	return fmt.Sprintf("%.2f\t%.2f–%.2f", r.Median, r.Min, r.Max)
}

func writeFailover(w io.Writer, rows []FailoverSummary) {
	fmt.Fprintln(w, "fault\tsystem\twrites\tmin–max\treads\tmin–max\t")

	for _, f := range rows {
		fmt.Fprintf(w, "%s\t%s\t%.0f\t%.0f–%.0f\t%.0f%s\t%.0f–%.0f\t\n", f.Fault, f.System.Name, f.WriteGap.Median,
			f.WriteGap.Min, f.WriteGap.Max, f.ReadGap.Median, mark(f.System, true), f.ReadGap.Min, f.ReadGap.Max)
	}
}

// mark returns the asterisk that refers to staleNote if a figure is for reads that may be stale, and otherwise "".
func mark(s SystemInfo, ofReads bool) string {
	if ofReads && s.StaleReads {
		return "*"
	}
	return ""
}

func hasStaleReads(r Report) bool {
	return slices.ContainsFunc(r.Setup.Systems, func(s SystemInfo) bool { return s.StaleReads })
}
