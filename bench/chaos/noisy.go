package chaos

import (
	"fmt"
	"strings"

	"tandem/bench/fault"
	"tandem/bench/load"
	"tandem/bench/report"
)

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

// lateUnderNoise counts the requests that failed or exceeded the latency budget during noisy trials. Such requests do
// not fail the run, because a noisy trial slows all disks down.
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
	fmt.Fprintf(&b, "            %d requests were late or failed, which is allowed while all disks are slow\n",
		lateUnderNoise(r))

	return b.String()
}
