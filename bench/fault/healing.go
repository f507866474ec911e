package fault

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/cli/dev"
	"tandem/wire/textapi"
)

// KindHeal kills a node and lets the cluster heal itself. Afterwards the node returns, and gets its share again.
const KindHeal = "heal"

// HealAfter is the nodes' --heal-after in a run with such a trial.
const HealAfter = "5s"

// hasShare reports whether the named node is meant to hold replicas.
func hasShare(listed textapi.Nodes, name string) bool {
	return slices.ContainsFunc(listed.Nodes, func(n textapi.Node) bool { return n.Name == name && n.Target > 0 })
}

// runHealTrial is like runResizeTrial. Its result covers the kill and the healing, but not the node's return.
func runHealTrial(r trialRun) error {
	if rig.Sleep(r.ctx, r.trial.Quiet) != nil {
		return nil
	}
	r.events <- load.Event{Kind: KindHeal, Text: KindHeal, At: time.Since(r.begin)}

	o := operation{trialRun: r, kind: KindHeal, random: rand.New(rand.NewPCG(r.trial.Draw, 0))}
	c, err := beginChange(o)
	dead := c.request.Node
	if err == nil {
		_, err = supervise(o, c, func(l textapi.Nodes) bool { return !hasShare(l, dead) })
	}
	if err == nil {
		began := time.Now()
		_, err = supervise(o, c, func(l textapi.Nodes) bool { return l.Operation == nil && !hasShare(l, dead) })
		c.result.Took, c.result.End = time.Since(began), time.Since(r.begin)
	}
	if err == nil {
		survivor := slices.IndexFunc(c.former, func(n textapi.Node) bool { return n.Name != dead })
		healed, askErr := cluster.AskViews(c.former[survivor].Address)
		c.result.Moved = countMoved(c.before, healed)
		err = errors.Join(askErr, r.site.Do(cluster.Step{Kind: cluster.FaultLaunch, Node: dead}))
	}
	if err == nil {
		_, err = supervise(o, c, func(l textapi.Nodes) bool { return l.Operation == nil && hasShare(l, dead) })
	}
	if err == nil {
		err = cluster.AwaitSync(cluster.Addresses(r.site.Plan), r.site.Limit)
	}
	if errors.Is(err, dev.ErrInterrupted) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c.result.Text, err)
	}

	r.events <- load.Event{Kind: KindHeal, Text: c.result.Text + " finished", Heal: true, At: time.Since(r.begin),
		Resize: &c.result}
	return nil
}
