package fault

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/workload"
)

// The kinds of trial: each is a fault, a while, and its end.
const (
	trialKill    = "kill"    // kill -9 of a node, then a start
	trialTerm    = "term"    // SIGTERM to a node, then a start
	trialPause   = "pause"   // SIGSTOP, then SIGCONT
	trialCut     = "cut"     // a node and all others do not hear each other
	trialOneWay  = "oneway"  // the others do not hear a node, it hears them
	trialGateway = "gateway" // a node and the gateway do not hear each other
	trialAll     = "all"     // kill -9 of all nodes at once, then starts in any order
)

// Trial is one fault of a chaos run.
type Trial struct {
	Kind  string
	Node  string
	Quiet time.Duration // before it
	Lasts time.Duration
	Order []int  // in which nodes are started again
	Draw  uint64 // what else is left to chance in a trial of a disk

	// Of a trial of an upgrade:
	Stop     string // the kind of step that ends the process
	Bin      string // the directory of the binary that it is started with
	EndRound bool   // everything is checked after it
}

// shortest and longest lengths of a fault of each kind. The table never changes.
var lengths = map[string][2]time.Duration{
	trialKill: {50 * time.Millisecond, 1500 * time.Millisecond}, trialTerm: {50 * time.Millisecond,
		1500 * time.Millisecond},
	trialPause: {20 * time.Millisecond, time.Second}, trialCut: {50 * time.Millisecond, 1500 * time.Millisecond},
	trialOneWay: {50 * time.Millisecond, 1500 * time.Millisecond}, trialGateway: {50 * time.Millisecond, time.Second},
	trialAll:     {20 * time.Millisecond, time.Second},
	trialFlipLog: diskLength, trialFlipTable: diskLength, trialFlipManifest: diskLength, trialFlipCurrent: diskLength,
	trialFlipOptions: diskLength, trialReadError: diskLength, trialWriteError: diskLength, trialSyncError: diskLength,
	trialShort: diskLength, trialFull: diskLength, trialOldCopy: diskLength, trialTorn: diskLength,
	trialLoneLog: loneLength, trialLoneTable: loneLength, trialLoneManifest: loneLength, trialLoneCurrent: loneLength,
	trialLoneCopy: loneLength, trialLoneTorn: loneLength,
	trialIdleHang: idleLength,
	trialSlowRead: diskLength, trialSlowSync: diskLength, trialHangRead: diskLength, trialHangSync: diskLength,
	trialLagSync: diskLength,
	KindNoisy:    {10 * time.Second, 12 * time.Second}, KindNoisyStall: {2 * time.Second, 3 * time.Second},
}

// PlanTrials returns so many trials of each kind, as ExpandKinds gives them, in random order: a pure function of the
// seed.
func PlanTrials(seed uint64, kinds []string, each int, names []string) []Trial {
	chance, all := rand.New(rand.NewPCG(seed, 0x7a11)), []Trial{}
	for _, kind := range kinds {
		length := lengths[kind]
		for range each {
			t := Trial{Kind: kind, Node: names[chance.IntN(len(names))],
				Quiet: 200*time.Millisecond + time.Duration(chance.Int64N(int64(800*time.Millisecond))),
				Lasts: length[0] + time.Duration(chance.Int64N(int64(length[1]-length[0]))),
				Order: chance.Perm(len(names))}
			if IsDisk(kind) || isNoisy(kind) {
				t.Draw = chance.Uint64()
			}
			all = append(all, t)
		}
	}
	chance.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
	slices.SortStableFunc(all, func(a, b Trial) int { // each of a lone leader needs a cluster of its own
		return map[bool]int{true: 1}[IsSoleCopy(a.Kind)] - map[bool]int{true: 1}[IsSoleCopy(b.Kind)]
	})
	return all
}

// ShortenTrials makes trials as short as a test of the takeover allows: each fault lasts 1.5 budgets, so a request that
// waits for its end is late. Kinds that need their time keep it.
func ShortenTrials(list []Trial, budget time.Duration) []Trial {
	list = slices.Clone(list)
	for i, t := range list {
		if isNoisy(t.Kind) || strings.HasPrefix(t.Kind, "disk-") {
			continue
		}

		list[i].Quiet = t.Quiet / 4
		list[i].Lasts = budget * 3 / 2
	}

	return list
}

// stepsOf returns what a trial does at its begin and at its end. The steps of one end are done at once.
func stepsOf(t Trial, names []string) (begin, end []cluster.Step) {
	one := func(kind, other string, oneWay bool) []cluster.Step {
		return []cluster.Step{{Kind: kind, Node: t.Node, Other: other, OneWay: oneWay}}
	}
	if t.Bin != "" {
		return one(t.Stop, "", false), []cluster.Step{{Kind: cluster.FaultStart, Node: t.Node, Bin: t.Bin}}
	}
	heal := []cluster.Step{{Kind: cluster.FaultHeal}}
	switch t.Kind {
	case trialKill, trialTerm:
		return one(t.Kind, "", false), one(cluster.FaultStart, "", false)
	case trialPause:
		return one(cluster.FaultPause, "", false), one(cluster.FaultResume, "", false)
	case trialCut:
		return one(cluster.FaultCut, "peers", false), heal
	case trialOneWay:
		return one(cluster.FaultCut, "peers", true), heal
	case trialGateway:
		return one(cluster.FaultCut, "gateway", false), heal
	}
	for _, at := range t.Order {
		begin, end = append(begin, cluster.Step{Kind: cluster.FaultKill, Node: names[at]}),
			append(end, cluster.Step{Kind: cluster.FaultStart, Node: names[at]})
	}
	return begin, end
}

// trialRun is a trial as it is to be made: with a cluster, in a run that began at a time, and ended early by quit.
type trialRun struct {
	trial  Trial
	at     cluster.Site
	begin  time.Time
	events chan<- load.Event
	quit   <-chan struct{}

	workload workload.Workload // that runs meanwhile
}

// TrialScript makes a script of trials, one after the other: each waits until the cluster is in sync again after the
// one before.
func TrialScript(list []Trial, at cluster.Site, w workload.Workload) load.Script {
	return func(begin, _ time.Time, events chan<- load.Event, quit <-chan struct{}, ended chan<- error) {
		for _, t := range list {
			done, r := make(chan error, 1), trialRun{t, at, begin, events, quit, w}
			switch {
			case IsDisk(t.Kind):
				go tryDiskFault(r, done)
			case isNoisy(t.Kind):
				go tryNoisy(r, done)
			case t.Kind == trialWipe:
				go tryWipe(r, done)
			default:
				go tryFault(r, done)
			}
			if err := <-done; err != nil {
				ended <- err
				return
			}
			select {
			case <-quit:
				ended <- nil
				return
			default:
			}
		}
		ended <- nil
	}
}

// tryFault makes a trial and waits until the cluster is in sync.
func tryFault(r trialRun, done chan<- error) {
	t, at, quit := r.trial, r.at, r.quit
	first, last := stepsOf(t, at.Plan.Names)
	for i, now := range []stage{{Wait: t.Quiet, Steps: first}, {Wait: t.Lasts, Steps: last}} {
		select {
		case <-time.After(now.Wait):
		case <-quit:
		}
		results, err := make(chan load.Event, len(now.Steps)), error(nil)
		for _, s := range now.Steps {
			go act(s, at.Do, r.begin, results)
		}
		e := load.Event{Kind: t.Kind, Text: now.Steps[0].Text(), Heal: i > 0, At: time.Since(r.begin)}
		for range now.Steps {
			if did := <-results; did.Err != "" {
				err = fmt.Errorf("%w: %s: %s", cluster.ErrFault, did.Text, did.Err)
			}
		}
		if e.Took = time.Since(r.begin) - e.At; t.Kind == trialAll {
			e.Text = e.Kind + " " + now.Steps[0].Kind
		}
		if r.events <- e; err != nil {
			done <- err
			return
		}
	}
	synced := make(chan error, 1)
	go func() { synced <- cluster.AwaitSync(at.Plan.Addrs, at.Limit) }()
	select {
	case err := <-synced:
		done <- err
	case <-quit: // the trials after it are not made
		done <- nil
	}
}
