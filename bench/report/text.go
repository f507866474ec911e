package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"tandem/bench/load"
)

// Millis is a time in milliseconds for a table.
func Millis(d time.Duration) string { return fmt.Sprintf("%.2f", float64(d)/1e6) }

// Text is a report for a terminal.
func Text(r Report) string {
	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(table, "\nlatency (ms)\trequests\tfailed\tp50\tp99\tp99.9\tmax\t| from send: p50\tp99\tmax\t\n")
	for _, o := range r.Operations {
		i, s := o.Intended, o.Service
		fmt.Fprintf(table, "%s %s\t%d\t%d\t%s\t%s\t%s\t%s\t| %s\t%s\t%s\t\n", o.Phase, o.Kind, o.Requests, o.Failed,
			Millis(i.P50), Millis(i.P99), Millis(i.P999), Millis(i.Max), Millis(s.P50), Millis(s.P99), Millis(s.Max))
	}
	_ = table.Flush() // a strings.Builder never fails
	for _, o := range r.Operations {
		if o.Failed > 0 {
			fmt.Fprintf(&b, "%s %s failed:", o.Phase, o.Kind)
			for _, what := range slices.Sorted(maps.Keys(o.Outcomes)) {
				if !strings.HasPrefix(what, "status 2") && !strings.HasPrefix(what, "status 40") && what != "status 412" {
					fmt.Fprintf(&b, " %d × %s;", o.Outcomes[what], what)
				}
			}
			b.WriteString("\n")
		}
	}
	if len(r.Faults) > 0 {
		b.WriteString("\nfaults\n")
		for _, f := range r.Faults {
			fmt.Fprintf(&b, "  %8v  %-24s longest without a good answer: of all %v, of a part of the users %v; %d late or failed, longest %v %s\n",
				load.RoundDuration(f.At), f.Text, load.RoundDuration(f.Gap), load.RoundDuration(f.Outage), f.OverBudget,
				load.RoundDuration(f.Max), f.Err)
		}
	}
	g, h := r.Generator, r.Histories
	fmt.Fprintf(&b, "\nrate        %.0f requests/s\n", r.Rate)
	fmt.Fprintf(&b, "generator   longest stall of its own %v (%d stalls, %v in all); sent behind schedule p99 %v, max %v; %d requests waited for a connection; %d late ones are explained by it\n",
		load.RoundDuration(g.LongestStall), g.Stalls, load.RoundDuration(g.Stalled), load.RoundDuration(g.P99Lag),
		load.RoundDuration(g.MaxLag), g.Queued, g.Explained)
	if g.DiskStalls > 0 {
		fmt.Fprintf(&b, "disk        it stood still %d times, at most for %v; %d late ones are explained by it\n",
			g.DiskStalls, load.RoundDuration(g.LongestDiskStall), g.DiskExplained)
	}
	if r.Replication != nil {
		fmt.Fprintf(&b, "replicas    %v\n", r.Replication)
	}
	if h.Users > 0 {
		fmt.Fprintf(&b, "histories   %d users, %d operations, %d writes without an answer: %d not linearizable, %d not decided; %d counts within bounds\n", h.Users, h.Operations, h.Open, h.Illegal, h.Unknown, r.Counts)
	}
	if r.ReadBack != "" {
		fmt.Fprintf(&b, "in the end  %s\n", r.ReadBack)
	}
	for _, what := range r.Skipped {
		fmt.Fprintf(&b, "not judged  %s\n", what)
	}
	if h.Page != "" {
		fmt.Fprintf(&b, "violation   user %s, drawn in %s\n", h.First, h.Page)
	}
	fmt.Fprintf(&b, "budget      %v: %d of %d requests beyond it (%d failed), longest %v\n", r.Budget.Budget,
		r.Budget.OverBudget, r.Budget.Requests, r.Budget.Failed, load.RoundDuration(r.Budget.Max))
	for _, a := range r.Assertions {
		fmt.Fprintf(&b, "asserted    %s %s: %s\n", a.Text, map[bool]string{true: "holds", false: "does not hold"}[a.Passed],
			a.Found)
	}
	fmt.Fprintf(&b, "\n%s\n", r.Verdict.Summary)
	for _, why := range r.Verdict.Reasons {
		fmt.Fprintf(&b, "  %s\n", why)
	}
	return b.String()
}
