package chaos

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"tandem/bench/load"
	"tandem/bench/report"
)

// diskFaultCost sums up the trials that injected one kind of disk fault.
type diskFaultCost struct {
	Tried      int           `json:"tried"`
	MustReport int           `json:"met"`   // trials in which the node had to report the fault
	Reported   int           `json:"named"` // trials in which the node reported the fault
	Exited     int           `json:"ended"` // trials in which the node exited on its own
	Failed     int           `json:"wrong"`
	MaxResync  time.Duration `json:"whole"` // longest time for all shards to get back in sync

	// Skipped counts the trials that did not damage the node's data, because the node had the only intact replica of a
	// shard. Tried does not include these trials.
	Skipped int `json:"spared,omitempty"`
}

// diskTrial is the result of injecting one disk fault.
type diskTrial struct {
	Number int    `json:"number"` // the fault's position in the run, counted from 1
	Kind   string `json:"kind"`
	load.DiskResult
}

// addDisks adds the disk trials of a round to a report. It numbers the trials starting after r.Faults, so call it
// before addFaults, which advances r.Faults.
func addDisks(r chaosReport, faults []report.Fault) chaosReport {
	number := r.Faults
	for _, f := range faults {
		if !f.Heal {
			number++
		}
		if f.Disk == nil {
			continue
		}

		cost := r.Disks[f.Kind]
		if f.Disk.Skipped == "" {
			cost.Tried++
		} else {
			cost.Skipped++
		}
		if f.Disk.MustReport {
			cost.MustReport++
		}
		if f.Disk.Reported != "" {
			cost.Reported++
		}
		if f.Disk.Exits > 0 {
			cost.Exited++
		}
		if len(f.Disk.Wrong) > 0 {
			cost.Failed++
		}
		cost.MaxResync = max(cost.MaxResync, f.Disk.Resync)

		r.Disks[f.Kind] = cost
		r.Trials = append(r.Trials, diskTrial{Number: number, Kind: f.Kind, DiskResult: *f.Disk})
	}

	return r
}

// disksText describes the disk trials for a terminal.
func disksText(r chaosReport) string {
	if len(r.Disks) == 0 {
		return ""
	}

	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 8, 2, ' ', tabwriter.AlignRight)
	fmt.Fprint(table, "\ndisk fault\tcount\tmust report\treported\texited\tfailed\tmax resync\tskipped\t\n")
	for _, kind := range slices.Sorted(maps.Keys(r.Disks)) {
		c := r.Disks[kind]
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%d\t%d\t%v\t%d\t\n",
			kind, c.Tried, c.MustReport, c.Reported, c.Exited, c.Failed, load.RoundDuration(c.MaxResync), c.Skipped)
	}
	_ = table.Flush() // a strings.Builder never fails

	for _, t := range r.Trials {
		for _, reason := range t.Wrong {
			fmt.Fprintf(&b, "failed      fault %d, %s: %s (%s)\n", t.Number, t.Kind, reason, strings.Join(t.Notes, "; "))
		}
	}

	return b.String()
}
