package fault

import (
	"time"

	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/shutdown"
)

// tryWipe replaces a node's data directory by an empty one, and waits until its neighbours have rebuilt it from
// snapshots.
func tryWipe(r trialRun, done chan<- error) {
	node := r.trial.Node
	if err := cluster.AwaitPruned(r.at, r.quit); err != nil || shutdown.Requested(r.quit) {
		done <- err
		return
	}

	stopped := time.Since(r.begin)
	err := cluster.Wipe(r.at, node)
	started := time.Since(r.begin)
	r.events <- load.Event{Kind: trialWipe, Text: "wipe " + node, At: stopped, Took: started - stopped}
	if err != nil {
		done <- err
		return
	}

	err = r.at.Do(cluster.Step{Kind: cluster.FaultStart, Node: node})
	r.events <- load.Event{Kind: trialWipe, Text: "start " + node, Heal: true, At: started,
		Took: time.Since(r.begin) - started}
	if err != nil {
		done <- err
		return
	}

	done <- cluster.AwaitSync(r.at.Plan.Addrs, r.at.Limit)
}
