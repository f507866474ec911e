package chaos

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/fault"
	"tandem/bench/rig"
)

// UnderFlag is the flag --under of "bench chaos" and "bench upgrade".
type UnderFlag struct {
	Under string `help:"Keep all nodes slow during the faults: throttled, in-turn, pauses, slow-disks, uneven-disks or slow-network. In \"bench chaos\", or make one node sick: flapping, freezes, distant, starved or sick-disk. See \"bench chaos --help\"." placeholder:"CONDITION"`
}

// condition is a value of --under.
type condition struct {
	cluster.Condition
	slowest time.Duration // the bound on every request; 0 if there is only --timeout
}

const ms = time.Millisecond

// conditions is read-only.
var conditions = map[string]condition{
	"throttled": {cluster.Condition{Run: 200 * ms, Period: 300 * ms}, 1500 * ms},
	"in-turn":   {cluster.Condition{Run: 40 * ms, Period: 200 * ms, InTurn: true}, 3000 * ms},
	"pauses": {cluster.Condition{Runs: cluster.Span{Min: 100 * ms, Max: 600 * ms}, Pauses: cluster.Span{Max: 400 * ms}},
		3000 * ms},
	"slow-disks":   {cluster.Condition{Sync: exactly(300 * ms)}, 0},
	"uneven-disks": {cluster.Condition{Sync: cluster.Span{Min: 1 * ms, Max: 500 * ms}}, 0},
	"slow-network": {cluster.Condition{Network: cluster.Span{Min: 30 * ms, Max: 50 * ms}}, 1500 * ms},
}

// conditionOf returns the meaning of a value of --under, and whether it applies to only one node.
func conditionOf(name string) (c condition, sick bool) {
	if sickness, sick := sicknesses[name]; sick {
		return condition{sickness, 250 * ms}, true
	}
	return conditions[name], false
}

const underHelp = `With --under, all nodes are slow from 4 s before each fault until the shards are back in sync. A fault of one
node lasts 6 s longer, and those of a kind hit the Raft leader and a follower in turn. No shard may continue on one
disk, and no request may fail or exceed the bound; a larger --budget or --max-stall replaces the bound.

  throttled     1.5 s  all run together, for 200 of every 300 ms
  in-turn       3 s    each runs for 40 of every 200 ms, never two at once
  pauses        3 s    each pauses for up to 0.4 s after 0.1 to 0.6 s
  slow-network  1.5 s  30 to 50 ms each way, also from the gateway
  slow-disks    none   0.3 s per sync; 1 % may fail, once the fault has begun
  uneven-disks  none   likewise, but 1 to 500 ms, changing every 0.2 to 1 s`

// checkUnder validates --under.
func checkUnder(c Command) error {
	if c.Under == "" {
		return nil
	}
	under, sick := conditionOf(c.Under)
	unfit := slices.IndexFunc(c.Kinds, func(kind string) bool { return !slices.Contains(fault.SickKinds, kind) })
	aloneAfter, err := time.ParseDuration(c.AloneAfter)

	switch {
	case under == condition{}:
		names := slices.Concat(slices.Sorted(maps.Keys(conditions)), slices.Sorted(maps.Keys(sicknesses)))
		return fmt.Errorf("%w: --under: expected one of %s, found %q", rig.ErrSettings, strings.Join(names, ", "), c.Under)
	case sick && unfit >= 0:
		return fmt.Errorf("%w: --under %s combines with --kinds %s, found %s", rig.ErrSettings, c.Under,
			strings.Join(fault.SickKinds, ", "), c.Kinds[unfit])
	case err == nil && aloneAfter == 0:
		return fmt.Errorf("%w: --under needs witnesses, which --alone-after 0 turns off", rig.ErrSettings)
	case c.Brief:
		return fmt.Errorf("%w: --under needs long faults, which --brief would shorten", rig.ErrSettings)
	}
	return nil
}

// budgetUnder returns the latency budget of a run under a condition. A machine on which bench may stall for --max-stall
// may also delay a node for that long.
func budgetUnder(c Command) time.Duration {
	under, _ := conditionOf(c.Under)
	return min(c.Timeout, max(cmp.Or(under.slowest, c.Timeout), c.Budget, c.MaxStall))
}

// underReport is what a run under a condition adds to the checks. Both counts leave out the exemptions.
type underReport struct {
	Condition string   `json:"condition"`
	Late      int      `json:"late"`  // successful requests over the budget, unless a stall explains them
	Alone     []string `json:"alone"` // describes each view that put a shard on one disk

	ExemptLate  int `json:"exemptLate"`
	ExemptAlone int `json:"exemptAlone"`

	Sick []sickRound `json:"sick,omitempty"` // for a sickness, these replace the counts of late requests
}

// addLate adds a round's late requests to a report.
func addLate(r underReport, round roundResult, exempt []check.Exemption) underReport {
	for _, s := range round.outcome.Tally.Late {
		switch {
		case s.Failed || check.IsExcused(round.outcome, s):
		case check.ExemptionOf(exempt, s.Sent, s.Done) >= 0:
			r.ExemptLate++
		default:
			r.Late++
		}
	}
	return r
}

// addAlone adds a round's sightings to a report.
func addAlone(r underReport, round roundResult, alone []fault.Sighting, exempt []check.Exemption) underReport {
	// Only a view's first sighting tells when it began: a node that returns still reports its old views.
	slices.SortFunc(alone, func(a, b fault.Sighting) int { return cmp.Compare(a.At, b.At) })
	known := map[cluster.View]bool{}
	for _, s := range alone {
		switch v := s.View; {
		case known[v]:
		case check.ExemptionOf(exempt, s.At, s.At) >= 0:
			r.ExemptAlone++
		default:
			r.Alone = append(r.Alone, fmt.Sprintf("%s led shard %d alone in epoch %d, seen at %s", v.Leader, v.Shard,
				v.Epoch, round.report.Began.Add(s.At).Format("15:04:05.000")))
		}
		known[s.View] = true
	}

	return r
}

// withSlowDisks returns a round's exemptions, with one more from its first fault on if that excuses at most 1 % of its
// requests.
func withSlowDisks(exempt []check.Exemption, round roundResult) []check.Exemption {
	o := round.outcome
	if len(o.Events) == 0 {
		return exempt
	}

	fromFault := check.Exemption{While: fault.DisksSlow, From: o.Events[0].At, To: time.Duration(check.Never)}
	more := append(slices.Clone(exempt), fromFault)
	excused := check.AddFailures(check.Failures{}, o, round.report.Began, more).Exempt[fault.DisksSlow]
	if uint64(excused)*100 > round.report.Budget.Requests {
		return exempt
	}
	return more
}

// underText describes the checks of a condition for a terminal.
func underText(r chaosReport) string {
	u := r.Under
	if u.Condition == "" {
		return ""
	}

	text := fmt.Sprintf("under       %s: %d requests succeeded after more than %v, and %d views put a shard on one "+
		"disk; exempt: %d more requests and %d more views\n", u.Condition, u.Late, r.Budget, len(u.Alone), u.ExemptLate, u.ExemptAlone)
	if len(u.Sick) > 0 {
		text = sickText(u, r.Budget)
	}
	for _, view := range u.Alone[:min(len(u.Alone), 5)] {
		text += "            " + view + "\n"
	}
	return text
}
