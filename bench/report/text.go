package report

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"tandem/bench/check"
	"tandem/bench/load"
	"tandem/bench/workload"
)

// Millis formats a duration as a number of milliseconds.
func Millis(d time.Duration) string { return fmt.Sprintf("%.2f", float64(d)/1e6) }

// Text formats a report for a terminal.
func Text(r Report) string {
	var b strings.Builder
	writeLatencies(&b, r.Operations)
	writeFailures(&b, r.Operations)
	writeFaults(&b, r.Faults)

	fmt.Fprintf(&b, "\nrate        %.0f requests/s\n", r.Rate)
	fmt.Fprintf(&b, "indexes     %s\n", r.Indexes)
	writeGenerator(&b, r.Generator)
	if r.Replication != nil {
		fmt.Fprintf(&b, "replicas    %v\n", r.Replication)
	}
	writeChecks(&b, r)

	fmt.Fprintf(&b, "budget      %v: %d of %d requests over budget (%d failed), longest %v\n",
		r.Budget.Budget, r.Budget.OverBudget, r.Budget.Requests, r.Budget.Failed, load.RoundDuration(r.Budget.Max))
	for _, a := range r.Assertions {
		outcome := "does not hold"
		if a.Passed {
			outcome = "holds"
		}
		fmt.Fprintf(&b, "asserted    %s %s: %s\n", a.Text, outcome, a.Found)
	}

	fmt.Fprintf(&b, "\n%s\n", r.Verdict.Summary)
	for _, reason := range r.Verdict.Reasons {
		fmt.Fprintf(&b, "  %s\n", reason)
	}

	return b.String()
}

func writeLatencies(w io.Writer, operations []Operation) {
	table := tabwriter.NewWriter(w, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(table, "\nlatency (ms)\trequests\tfailed\tp50\tp99\tp99.9\tmax\t| from send: p50\tp99\tmax\t\n")

	for _, o := range operations {
		fmt.Fprintf(table, "%s %s\t%d\t%d\t%s\t%s\t%s\t%s\t| %s\t%s\t%s\t\n", o.Phase, o.Kind, o.Requests, o.Failed,
			Millis(o.Intended.P50), Millis(o.Intended.P99), Millis(o.Intended.P999), Millis(o.Intended.Max),
			Millis(o.Service.P50), Millis(o.Service.P99), Millis(o.Service.Max))
	}

	_ = table.Flush() // cannot fail, because w writes to memory
}

// writeFailures lists the unexpected outcomes of each operation that had failures.
func writeFailures(w io.Writer, operations []Operation) {
	for _, o := range operations {
		if o.Failed == 0 {
			continue
		}

		fmt.Fprintf(w, "%s %s failed:", o.Phase, o.Kind)
		for _, outcome := range slices.Sorted(maps.Keys(o.Outcomes)) {
			expected := strings.HasPrefix(outcome, "status 2") || strings.HasPrefix(outcome, "status 40") ||
				outcome == "status 412"
			if !expected {
				fmt.Fprintf(w, " %d × %s;", o.Outcomes[outcome], outcome)
			}
		}
		fmt.Fprintln(w)
	}
}

func writeFaults(w io.Writer, faults []Fault) {
	if len(faults) > 0 {
		fmt.Fprint(w, "\nfaults\n")
	}

	for _, f := range faults {
		fmt.Fprintf(w, "  %8v  %-24s longest outage: all users %v, some users %v; %d requests over budget, max %v %s\n",
			load.RoundDuration(f.At), f.Text, load.RoundDuration(f.Gap), load.RoundDuration(f.Outage),
			f.OverBudget, load.RoundDuration(f.Max), f.Err)
	}
}

func writeGenerator(w io.Writer, g check.GeneratorStats) {
	fmt.Fprintf(w, "generator   longest stall %v (%d stalls, %v in total); delay in sending requests: p99 %v, max %v; "+
		"%d requests waited for a connection; %d over-budget requests attributed to the generator\n",
		load.RoundDuration(g.LongestStall), g.Stalls, load.RoundDuration(g.Stalled),
		load.RoundDuration(g.P99Lag), load.RoundDuration(g.MaxLag), g.Queued, g.Explained)

	if g.DiskStalls > 0 {
		fmt.Fprintf(w, "disk        %d stalls, longest %v; %d over-budget requests attributed to the disk\n",
			g.DiskStalls, load.RoundDuration(g.LongestDiskStall), g.DiskExplained)
	}
}

// writeChecks writes the results of the correctness checks.
func writeChecks(w io.Writer, r Report) {
	h := r.Histories
	if h.Users > 0 {
		fmt.Fprint(w, HistoriesText(h, r.Counts))
	}
	if r.ReadBack != "" {
		fmt.Fprintf(w, "read back   %s\n", r.ReadBack)
	}
	fmt.Fprint(w, r.Digests)
	for _, feature := range r.Skipped {
		fmt.Fprintf(w, "not judged  %s\n", feature)
	}
	if h.Page != "" {
		fmt.Fprintf(w, "violation   user %s, drawn in %s\n", h.First, h.Page)
	}
}

// HistoriesText summarizes the checks of the histories and of the counts in a line.
func HistoriesText(h check.HistoryResult, counts int) string {
	return fmt.Sprintf("histories   %s, %d operations, %d writes without a response: %d not linearizable, "+
		"%d not checked in time; %d counts checked\n",
		workload.UsersText(h.Users), h.Operations, h.Open, h.Illegal, h.Unknown, counts)
}
