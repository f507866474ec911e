package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/internal/host"
)

// Span is a range of durations.
type Span struct{ Min, Max time.Duration }

// Draw returns a random duration of the span.
func (s Span) Draw() time.Duration { return s.Min + rand.N(s.Max-s.Min+1) }

// Condition is a way in which nodes are slow, without being down. It sets one group of fields.
type Condition struct {
	Run, Period time.Duration // each node runs for Run of every Period
	InTurn      bool          // one after the other, instead of together

	Runs, Pauses Span // each node alternates between these, independently of the others
	Flaps        bool // the pauses are those of its network; each ends with a FaultHeal, which undoes other cuts too

	Sync Span // the added time of a sync, drawn anew for each node after a syncChange; see OwnSettings.SlowSyncs

	Network Span // the added time of each way through a proxy
}

// Impose keeps the named nodes under a condition until ctx ends. A condition that pauses nodes also accepts the names
// of those that have yet to join.
func Impose(ctx context.Context, at Site, names []string, c Condition) error {
	if c.Period > 0 {
		throttle(ctx, at.Do, names, c)
		return nil
	}

	var nodes errgroup.Group
	for _, name := range names {
		nodes.Go(func() error {
			switch {
			case c.Sync.Max > 0:
				return delaySyncs(ctx, ControlFile(at.Plan, name), c.Sync)
			case c.Network.Max > 0:
				err := at.Do(Step{Kind: faultDelay, Node: name, Delay: c.Network})
				<-ctx.Done()
				return errors.Join(err, at.Do(Step{Kind: faultDelay, Node: name}))
			}
			return pauseAtRandom(ctx, at.Do, name, c)
		})
	}
	return nodes.Wait()
}

// throttle lets groups of nodes run, as a CPU quota does. One goroutine times all groups, so that turns cannot overlap
// however late it wakes.
func throttle(ctx context.Context, do Perform, names []string, c Condition) {
	send := func(kind string, group []string) {
		for _, name := range group {
			_ = do(Step{Kind: kind, Node: name}) // these kinds cannot fail
		}
	}
	send(faultHold, names)
	defer send(faultRelease, names)

	size := len(names)
	if c.InTurn {
		size = 1
	}
	gap := c.Period/time.Duration(len(names)/size) - c.Run

	for first := 0; host.Sleep(ctx, max(0, gap)); first = (first + size) % len(names) {
		send(faultRelease, names[first:first+size])
		host.Sleep(ctx, c.Run)
		send(faultHold, names[first:first+size])
	}
}

func pauseAtRandom(ctx context.Context, do Perform, name string, c Condition) (err error) {
	pause, resume := Step{Kind: faultHold, Node: name}, Step{Kind: faultRelease, Node: name}
	if c.Flaps {
		pause, resume = Step{Kind: FaultCut, Node: name, Other: "all"}, Step{Kind: FaultHeal}
	}

	for err == nil && host.Sleep(ctx, c.Runs.Draw()) {
		err = do(pause)
		host.Sleep(ctx, c.Pauses.Draw())
		err = errors.Join(err, do(resume))
	}
	return err
}

func delaySyncs(ctx context.Context, control string, delay Span) error {
	syncChange := Span{200 * time.Millisecond, time.Second}

	for {
		if err := SetRule(control, Rule{Ops: OpsSync, Files: FilesAll, Action: ActSlow, Slow: delay.Draw()}); err != nil {
			return err
		}
		if !host.Sleep(ctx, syncChange.Draw()) {
			return SetRule(control, Rule{})
		}
	}
}
