package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/fault"
	"tandem/bench/rig"
	"tandem/wire/textapi"
)

// injectFaults changes the nodes and injects faults for --round. It returns when the change has finished and all shards
// are in sync.
func injectFaults(s scene) (finalCheck, error) {
	defer s.rest()

	r, err := prepareChange(s)
	if err == nil && r.kind == didReplaceDead {
		err = killForGood(s, r)
		r.running = without(r.running, r.change.Node)
	}
	if err == nil {
		r, err = beginChange(s, r)
	}
	if err != nil {
		return nil, err
	}

	order := s.random.Perm(len(faults))
	for i, end := 0, time.Now().Add(s.Round); time.Now().Before(end); i++ {
		f := faults[order[i%len(order)]]
		r, err = endChange(s, r)
		if err != nil && !errors.Is(err, errUnfinished) {
			return nil, err
		}
		// A lost store cannot vote until it has been replaced, so a second one could cost the majority for good.
		if f.wipes && (r.wiped || r.kind == didReplaceDead) {
			continue
		}

		// Half of the faults hit the recovery from the one before.
		if s.random.IntN(2) == 0 || f.wipes {
			if err = awaitSync(s, r); err != nil {
				return nil, err
			}
		}
		if !pause(s.ctx, upTo(s.random, time.Second)) {
			return nil, context.Cause(s.ctx)
		}
		overlaps := cluster.AwaitSync(stayers(r), 0) != nil
		if !overlaps {
			endExemptions(s)
		}
		while := f.exempt
		if overlaps || r.wiped || r.kind == didReplaceDead {
			while = cmp.Or(while, stillRecovering)
		}
		if while != "" {
			*s.exempt = append(*s.exempt, check.Exemption{While: while, From: time.Since(s.began), To: check.Never})
		}

		var names []string
		for _, n := range s.random.Perm(len(r.running)) {
			names = append(names, r.running[n].Name)
		}
		s.diary.Printf("round %d: %s", s.round+1, f.name)
		r.wiped = r.wiped || f.wipes
		spared, err := perform(s, r, f.plan(names, s.random))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}

		if !spared {
			s.did[f.name]++
		}
		if !spared && overlaps {
			s.did[didOverlap]++
		}
	}

	err = await(s, "change the nodes", func() (err error) {
		r, err = endChange(s, r)
		return err
	})
	if err != nil {
		return nil, err
	}
	defer endExemptions(s)
	return nil, awaitSync(s, r)
}

// stillRecovering is the exemption for a fault that meets a shard out of sync, or a node that may be unable to vote.
const stillRecovering = "a fault hit the recovery from an earlier one"

// endExemptions forbids failed requests again, once the cluster is in sync.
func endExemptions(s scene) {
	for i, e := range *s.exempt {
		(*s.exempt)[i].To = min(e.To, time.Since(s.began))
	}
}

// killForGood kills the node that is to be replaced, at a moment when it has no write that the others lack.
func killForGood(s scene, r roster) error {
	for deadline := time.Now().Add(s.SyncTimeout); time.Now().Before(deadline); {
		if err := cluster.AwaitSync(cluster.Addresses(s.site.Plan), s.SyncTimeout); err != nil {
			return err
		}

		spared, err := perform(s, r, []step{do(cluster.FaultKill, r.change.Node, 0), do(stepWipe, r.change.Node, 0)})
		if err != nil || !spared {
			return err
		}
		if _, err = perform(s, r, []step{do(cluster.FaultLaunch, r.change.Node, 0)}); err != nil {
			return err
		}
	}
	return fmt.Errorf("the other nodes did not take over from %s within %v", r.change.Node, s.SyncTimeout)
}

// perform executes the steps of a fault. spared means that a wipe was left out, because it could have lost data.
func perform(s scene, r roster, steps []step) (spared bool, err error) {
	plan := s.site.Plan
	plan.Names, plan.Addrs = nil, nil
	var list []string
	for _, node := range r.running {
		plan.Names = append(plan.Names, node.Name)
		plan.Addrs = append(plan.Addrs, node.Address)
		list = append(list, node.Name+"="+node.Address)
	}

	wiped := ""
	for _, next := range steps {
		control := cluster.ControlFile(plan, next.Node)
		if next.Node == wiped { // its command line may list only nodes that have left
			next.Seeds = strings.Join(list, ",")
		}
		s.diary.Printf("  %s", next.Text())

		switch next.Kind {
		case stepWipe:
			spared = !cluster.AwaitTakeover(plan, next.Node)
			if spared {
				s.diary.Printf("  left out: the others have not taken over")
			} else {
				wiped, err = next.Node, cluster.DeleteData(plan, next.Node)
			}
		case stepLeave:
			used, _ := cluster.DiskUsage(filepath.Join(plan.Dir, next.Node)) // a wiped node may have no directory yet
			err = cluster.TakeSpace(control, diskBytes-min(used+next.Chance, diskBytes))
		case stepFree:
			err = cluster.TakeSpace(control, 0)
		case cluster.FaultLose:
			err = cluster.DoDiskStep(s.site, next.Step).Err
		default:
			// Look first, because a kill or a start would hide a crash.
			err = errors.Join(s.site.Do(cluster.Step{Kind: cluster.FaultLook}), s.site.Do(next.Step))
		}

		if err != nil {
			return spared, err
		}
		if rig.Sleep(s.ctx, next.then) != nil {
			return spared, context.Cause(s.ctx)
		}
	}
	return spared, nil
}

// awaitSync waits until the nodes agree that every shard is in sync.
func awaitSync(s scene, r roster) error {
	addrs := stayers(r)
	return await(s, "recover", func() error { return cluster.AwaitSync(addrs, 0) })
}

// stayers returns the addresses of the running nodes, except one that is leaving and may no longer learn the views.
func stayers(r roster) (addrs []string) {
	for _, node := range r.running {
		if node.Name != r.change.Node {
			addrs = append(addrs, node.Address)
		}
	}
	return addrs
}

const (
	didAdd         = "nodes added"
	didDrain       = "nodes drained"
	didReplace     = "running nodes replaced"
	didReplaceDead = "dead nodes replaced"
)

// changes are the changes of the nodes. Each round makes one.
var changes = []string{didAdd, didDrain, didReplace, didReplaceDead}

// chooseChange returns a round's change. Every four rounds have each once, and add a node before they drain one.
func chooseChange(seed uint64, round int) string {
	order := rand.New(rand.NewPCG(seed, uint64(round/len(changes)))).Perm(len(changes))
	if add, drain := slices.Index(order, 0), slices.Index(order, 1); add > drain {
		order[add], order[drain] = 1, 0
	}
	return changes[order[round%len(changes)]]
}

// roster is what the faults know about the nodes.
type roster struct {
	running []textapi.Node // the nodes that run between faults
	kind    string         // the entry of changes that is in progress; "" once it has finished
	change  cluster.Change // its request
	wiped   bool           // a node has lost its data in this round
}

// prepareChange chooses the round's change, and starts the node that will join.
func prepareChange(s scene) (r roster, err error) {
	err = await(s, "list the nodes", func() error {
		listed, err := cluster.ListNodes(s.site.Plan)
		if err == nil && listed.Operation != nil {
			err = fmt.Errorf("the last change is still listed: %+v", listed.Operation)
		}
		r.running = listed.Nodes
		return err
	})
	if err != nil {
		return r, err
	}

	r.kind = chooseChange(s.Seed, s.round)
	r.change = cluster.Change{Action: fault.KindReplace, Node: r.running[s.random.IntN(len(r.running))].Name}
	switch r.kind {
	case didDrain:
		r.change.Action = fault.KindDrain
		return r, nil
	case didAdd:
		r.change = cluster.Change{Action: fault.KindAdd}
	}

	r.change.Name, r.change.Address, err = cluster.StartJoining(s.site, "", r.running)
	return r, err
}

// beginChange has the cluster begin the change, and returns the roster with the joining node.
func beginChange(s scene, r roster) (roster, error) {
	s.diary.Printf("round %d: begin %+v", s.round+1, r.change)
	if r.change.Name != "" {
		r.running = append(r.running, textapi.Node{Name: r.change.Name, Address: r.change.Address})
	}

	return r, await(s, "begin to "+r.change.Action, func() error {
		// An earlier attempt may have succeeded without a response.
		listed, err := cluster.ListNodes(s.site.Plan)
		if err == nil && (listed.Operation != nil || fault.HasFinished(listed, r.change)) {
			return nil
		}
		return cluster.ChangeNodes(s.site.Plan, r.change)
	})
}

// errUnfinished marks a change of the nodes that is still in progress.
var errUnfinished = errors.New("not finished")

// endChange removes the node that has left, if the change has finished. Otherwise it returns errUnfinished.
func endChange(s scene, r roster) (roster, error) {
	if r.kind == "" {
		return r, nil
	}
	listed, err := cluster.ListNodes(s.site.Plan)
	if err != nil || !fault.HasFinished(listed, r.change) {
		return r, errors.Join(fmt.Errorf("%w: %+v: %+v", errUnfinished, r.change, listed.Operation), err)
	}

	s.diary.Printf("round %d: finished %+v", s.round+1, r.change)
	if r.kind == didDrain || r.kind == didReplace {
		err = s.site.Do(cluster.Step{Kind: cluster.FaultKill, Node: r.change.Node})
	}
	if err == nil && r.change.Node != "" {
		err = cluster.DeleteData(s.site.Plan, r.change.Node)
	}
	if err != nil {
		return r, errors.Join(errWrong, err)
	}

	s.did[r.kind]++
	return roster{running: listed.Nodes, wiped: r.wiped}, nil
}

// without returns the nodes other than the named one.
func without(nodes []textapi.Node, name string) []textapi.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n textapi.Node) bool { return n.Name == name })
}
