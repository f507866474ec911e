package chaos

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"tandem/bench/fault"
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

// maxOneReplicaPercent limits how long some shard may lack an in-sync backup, as a percentage of the time during which
// bench slows all disks down.
const maxOneReplicaPercent = 5.0

// addNoisy adds a round's noisy trials, which kill a node while all disks are slow, to a report.
func addNoisy(r chaosReport, faults []report.Fault) chaosReport {
	for _, f := range faults {
		t := f.Noisy
		if t == nil {
			continue
		}

		r.Noisy = append(r.Noisy, *t)
		r.UnderNoise = load.AddReplication(r.UnderNoise, t.Replication)
		if t.Unreadable > 0 {
			r.Wrong = append(r.Wrong, fmt.Sprintf("%s: %d of %d users were unreadable for %v after %s was killed", t.Kind,
				t.Unreadable, t.Probed, fault.NoisyReadTimeout, t.Killed))
		}
	}

	return r
}

// lateUnderNoise counts the requests that failed or exceeded the latency budget during noisy trials. Being late does
// not fail the run, because a noisy trial slows all nodes down.
func lateUnderNoise(r chaosReport) int {
	return r.Kinds[fault.KindNoisy].OverBudget + r.Kinds[fault.KindNoisyStall].OverBudget
}

// noisyText formats the results of the noisy trials (kills while all disks are slow) for a terminal.
func noisyText(r chaosReport) string {
	if len(r.Noisy) == 0 {
		return ""
	}

	var b strings.Builder
	b.WriteString("\n")
	for _, t := range r.Noisy {
		measured := "the gateway's /status could not be read"
		if t.Replication != nil {
			measured = t.Replication.String()
		}
		fmt.Fprintf(&b, "%-11s %s; %d of %d users unreadable while %s was down\n", t.Kind, measured, t.Unreadable, t.Probed,
			t.Killed)
	}

	if total := r.UnderNoise; total != nil {
		fmt.Fprintf(&b, "slow disks  %v; at most %g %% of the time is allowed\n", total, maxOneReplicaPercent)
	}
	fmt.Fprintf(&b, "            %d requests were late or failed; only being late is allowed while all nodes are slow\n",
		lateUnderNoise(r))

	return b.String()
}
