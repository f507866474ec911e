package fault

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/cli/dev"
)

// The kinds of double fault, in which a second node fails while a shard's backup is unavailable. They need a cluster
// with witnesses enabled.
const (
	trialDoubleStall   = "double-stall"   // the backup stalls, then its leader is killed
	trialDoubleWipe    = "double-wipe"    // the backup is down, then its leader loses its disk
	trialDoubleWitness = "double-witness" // the backup is down, then the witness is killed
)

var doubleKinds = []string{trialDoubleStall, trialDoubleWipe, trialDoubleWitness}

// doubleFaults maps each kind of double fault to the function that injects it into the shard of view v. The caller
// restarts the nodes afterwards.
var doubleFaults = map[string]func(r trialRun, v cluster.View) error{
	trialDoubleStall:   stallThenKill,
	trialDoubleWipe:    stopThenLose,
	trialDoubleWitness: stopThenLose,
}

// doubleAttempts is how often a trial tries to inject a double fault. An attempt is repeated if it ends with errAlone.
const doubleAttempts = 5

// errAlone marks an attempt that was abandoned because a leader was storing writes on its own disk only. That is not a
// bug: a witness may not respond within an explicit --alone-after, or a backup may need a snapshot.
var errAlone = errors.New("cannot inject the second fault: a shard has neither an in-sync backup nor a witness")

// IsDouble reports whether a trial kind makes two nodes fail. The latency budget does not apply to such a trial.
func IsDouble(kind string) bool { return slices.Contains(doubleKinds, kind) }

// runDoubleTrial makes two nodes of a random shard fail, restarts them, and waits until the cluster is in sync.
func runDoubleTrial(r trialRun) error {
	t := r.trial
	plan := r.site.Plan

	for attempt := 1; ; attempt++ {
		if ready, err := awaitStage(r.ctx, stage{Wait: t.Quiet / 4, InSync: true}, r.site); !ready {
			return err
		}
		views, problem := cluster.AskSync(plan.Addrs[0])
		if len(views) == 0 {
			return fmt.Errorf("%w: %s: %s", cluster.ErrFault, t.Kind, problem)
		}
		v := views[choose(t, 0, len(views))]

		// Mark a repeated attempt as Heal, so that reports do not count it as another fault.
		text := fmt.Sprintf("%s of shard %d (leader %s, backup %s)", t.Kind, v.Shard, v.Leader, v.Backup)
		r.events <- load.Event{Kind: t.Kind, Text: text, Heal: attempt > 1, At: time.Since(r.begin)}

		err := doubleFaults[t.Kind](r, v)
		startErr := reviveNodes(r)

		switch {
		case startErr == nil && errors.Is(err, errAlone) && attempt < doubleAttempts:
			continue
		case err == nil && startErr == nil && r.ctx.Err() == nil:
			err = cluster.AwaitSync(plan.Addrs, r.site.Limit)
		}
		if err = cmp.Or(startErr, err); err != nil {
			return fmt.Errorf("%s: %w", text, err)
		}

		return nil
	}
}

// stallThenKill pauses a shard's backup and kills its leader, then checks that all shards are served without the
// leader. The backup resumes either just after the kill, or just before it, so that the kill hits while the backup is
// getting back in sync.
func stallThenKill(r trialRun, v cluster.View) error {
	t := r.trial
	if err := r.site.Do(cluster.Step{Kind: cluster.FaultPause, Node: v.Backup}); err != nil {
		return err
	}
	_ = rig.Sleep(r.ctx, t.Lasts)

	steps := []cluster.Step{{Kind: cluster.FaultKill, Node: v.Leader}, {Kind: cluster.FaultResume, Node: v.Backup}}
	if choose(t, 1, 2) == 0 {
		slices.Reverse(steps)
	}
	err := r.site.Do(steps[0])
	time.Sleep(time.Duration(choose(t, 2, 30)) * time.Millisecond)
	if err = cmp.Or(err, r.site.Do(steps[1])); err != nil {
		return err
	}

	killed := time.Now().Format("15:04:05.000")
	service := target.Service{URL: "http://" + r.site.Plan.HTTP}
	c := target.NewClient(service, probedUsers, true, NoisyReadTimeout, r.begin)
	defer c.Close()

	if probed, unreadable := probeUsers(c, r.workload); unreadable > 0 {
		return fmt.Errorf("%d of %d users were unreadable for %v after the leader was killed at %s", unreadable, probed,
			NoisyReadTimeout, killed)
	}

	return nil
}

// stopThenLose stops a shard's backup, lets the witness store writes, and then kills the witness or deletes the
// leader's data. It never destroys the only copy of a write: if a shard has neither an in-sync backup nor a witness, it
// returns errAlone.
func stopThenLose(r trialRun, v cluster.View) error {
	t := r.trial
	plan := r.site.Plan
	stop := cluster.Step{Kind: stopKinds[choose(t, 1, len(stopKinds))], Node: v.Backup}
	if err := r.site.Do(stop); err != nil {
		return err
	}
	if !cluster.AwaitTakeover(plan, v.Backup) {
		return fmt.Errorf("%w: the other nodes did not take over from %s", cluster.ErrFault, v.Backup)
	}
	_ = rig.Sleep(r.ctx, t.Lasts)

	views, err := witnessedViews(plan, cluster.View.Alone, v.Backup)
	if err != nil {
		return err
	}

	if t.Kind == trialDoubleWitness {
		witness := views[v.Shard].Witness
		if witness == "" { // the shard's view has changed since v was read, and needs no witness
			return fmt.Errorf("%w: %+v", errAlone, views[v.Shard])
		}

		// Keep the witness down for up to 1.3 s. In some trials it returns first, and in others it gets a successor.
		err = r.site.Do(cluster.Step{Kind: cluster.FaultKill, Node: witness})
		_ = rig.Sleep(r.ctx, time.Duration(choose(t, 2, 14))*100*time.Millisecond)
		return err
	}

	if err = r.site.Do(cluster.Step{Kind: cluster.FaultKill, Node: v.Leader}); err != nil {
		return err
	}

	// Check again, because the leader may have lost its witness between the last check and the kill. Other leaders may
	// lose theirs from now on; that is safe, because their data is not deleted.
	leadsAlone := func(other cluster.View) bool { return other.Leader == v.Leader && other.Alone() }
	if _, err = witnessedViews(plan, leadsAlone, v.Leader, v.Backup); err != nil {
		return fmt.Errorf("%w: after the kill: %w", errAlone, err)
	}

	return cluster.DeleteData(plan, v.Leader)
}

// witnessedViews returns one running node's views of all shards. It returns errAlone if, according to any running node,
// a view is risky. down lists the nodes that are not running.
func witnessedViews(plan dev.Plan, risky func(cluster.View) bool, down ...string) (views []cluster.View, err error) {
	for i, addr := range plan.Addrs {
		if slices.Contains(down, plan.Names[i]) {
			continue
		}

		views, err = cluster.AskViews(addr)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", cluster.ErrFault, err)
		}
		if s := slices.IndexFunc(views, risky); s >= 0 {
			return nil, fmt.Errorf("%w: %+v", errAlone, views[s])
		}
	}

	return views, nil
}

// reviveNodes starts the stopped nodes in the trial's random order, up to 150 ms apart, and waits until they are ready.
func reviveNodes(r trialRun) error {
	t := r.trial
	// Check for crashed nodes first, because the restarts below would hide them.
	if err := r.site.Do(cluster.Step{Kind: cluster.FaultLook}); err != nil {
		return err
	}

	event := load.Event{Kind: t.Kind, Text: "start the stopped nodes", Heal: true, At: time.Since(r.begin)}
	gap := time.Duration(choose(t, 3, 150)) * time.Millisecond / time.Duration(len(t.Order)-1)
	var starts errgroup.Group
	for position, i := range t.Order {
		revive := cluster.Step{Kind: cluster.FaultRevive, Node: r.site.Plan.Names[i]}
		starts.Go(func() error {
			time.Sleep(time.Duration(position) * gap)
			return r.site.Do(revive)
		})
	}
	err := starts.Wait()

	event.Took = time.Since(r.begin) - event.At
	r.events <- event

	return err
}
