package report

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"tandem/bench/peers/measure"
)

// staleNote is the footnote for figures of reads that are not linearizable.
const staleNote = "* not linearizable: may return an outdated value"

// timeoutsNote lists each system's failure timeout, which mostly determines the length of its failover.
const timeoutsNote = "Failure timeouts: tandem 120 ms, etcd 1 s, etcd-fast 100 ms, nats 4 to 9 s"

// Text returns the report as tables.
func Text(r Report) string {
	var b strings.Builder
	for _, s := range r.Setup.Systems {
		fmt.Fprintf(&b, "%s: %s\n", s.Name, s.Version)
	}
	fmt.Fprintln(&b, "Three nodes each, with synced writes. Tandem keeps two copies and has a gateway; the peers keep three.")
	fmt.Fprintf(&b, "Servers and client share %d cores, so a client's CPU time lowers its system's rate too.\n",
		r.Setup.Cores)

	if len(r.Throughput) > 0 {
		fmt.Fprintf(&b, "\nThroughput: %d callers, %d users; medians of %d × %g s; CPU time in µs per request\n",
			r.Setup.Callers, r.Setup.Users, r.Setup.Rounds, r.Setup.Seconds)
		b.WriteString(throughputTable(r.Throughput))
	}
	if len(r.Failover) > 0 {
		fmt.Fprintf(&b, "\nFailover: the longest time without a success after a fault of the leader, in ms; medians of %d\n",
			r.Setup.Trials)
		b.WriteString(failoverTable(r.Failover) + timeoutsNote + "\n")
	}

	if hasStaleReads(r) {
		b.WriteString("\n" + staleNote + "\n")
	}
	return b.String()
}

func throughputTable(rows []Throughput) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "\tsystem\tper s\tmin–max\tp50 ms\tp99 ms\tmax ms\tserver CPU\tclient CPU\tfailed\t"+
		"Tandem's ratio\tmin–max\t")

	for _, t := range rows {
		ratio := "\t"
		if t.Ratio.Max > 0 {
			ratio = fmt.Sprintf("%.2f\t%.2f–%.2f", t.Ratio.Median, t.Ratio.Min, t.Ratio.Max)
		}
		fmt.Fprintf(w, "%s\t%s\t%.0f\t%.0f–%.0f\t%.1f\t%.1f\t%.0f\t%.1f\t%.1f\t%d\t%s\t\n",
			t.Operation, t.System.Name+mark(t.System, t.Operation == measure.Read), t.Rate.Median, t.Rate.Min, t.Rate.Max,
			t.P50, t.P99, t.Max, t.ServerCPU, t.ClientCPU, t.Failed, ratio)
	}

	_ = w.Flush() // writing to a string cannot fail
	return b.String()
}

func failoverTable(rows []Failover) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "fault\tsystem\twrites\tmin–max\treads\tmin–max\t")

	for _, f := range rows {
		fmt.Fprintf(w, "%s\t%s\t%.0f\t%.0f–%.0f\t%.0f%s\t%.0f–%.0f\t\n", f.Fault, f.System.Name, f.WriteGap.Median,
			f.WriteGap.Min, f.WriteGap.Max, f.ReadGap.Median, mark(f.System, true), f.ReadGap.Min, f.ReadGap.Max)
	}

	_ = w.Flush() // writing to a string cannot fail
	return b.String()
}

// mark returns the asterisk that refers to staleNote if a figure is for reads that may be stale, and otherwise "".
func mark(s System, ofReads bool) string {
	if ofReads && s.StaleReads {
		return "*"
	}
	return ""
}

func hasStaleReads(r Report) bool {
	return slices.ContainsFunc(r.Setup.Systems, func(s System) bool { return s.StaleReads })
}
