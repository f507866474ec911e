package startup

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire"
	"tandem/wire/certs"
	"tandem/wire/proc"
)

// State is what the stages of the start know so far.
type State struct {
	Wiring   *bus.Wiring
	Shards   []int              // the shards whose replicas belong here
	names    []string           // in the data folder
	recovery wal.Recovery       // of the WAL
	verdict  shard.LogVerdict   // on it
	marks    map[int]shard.Mark // by shard
	lenient  bool               // the store was opened past files that cannot be read
	compacts bool               // its files are compacted: not while there is a mark
	saved    []views.SavedEntry // the saved entries of the view service; none of a store that has yet to join
	Log      store.Log          // as this start writes it
	Segments []bus.Segment      // of it, that were there before
	heard    <-chan heardGreeting
	over     chan struct{}    // closed when no more greetings are to be heard
	Replicas []Replica        // by shard
	WAL      WALSummary       // what was kept of the WAL
	aside    string           // the folder to which a store that cannot be used was moved
	stop     <-chan os.Signal // tells this process to stop
	Err      error
}

// openingStages bring a node from its settings to a store that is its own, in which what is damaged is known. The
// wiring is not ready then: nothing but greetings is answered.
var openingStages = [...]func(State) State{openCerts, refuseUnfinishedRecovery, readFolder, refuseVoid,
	openFolder, claimFolder, judgeLog, markMissing, countStart, replayLog, beginLog, settleDamage, loadRaft}

// servingStages bring a node from there to where its loops can run: the cluster is bootstrapped, and all that
// they start from is loaded.
var servingStages = [...]func(State) State{callOthers, awaitBootstrap, loadViews, LoadReplicas, loadWindows}

// unusableStages are for a store that cannot be used: a new one takes its place.
var unusableStages = [...]func(State) State{setStoreAside, beginNewStore}

// failureStages are for any start that has failed. One that met damage begins anew, knowing of it, and one that met a
// disk that does not do what it is asked waits, and begins anew.
var failureStages = [...]func(State) State{salvage, awaitDisk}

// ErrStopped is the error of a start that was told to stop: nothing was promised yet.
var ErrStopped = errors.New("stopping before this node serves, as it was told to")

// Open opens and recovers the data directory. It gives up when a signal arrives on stop.
func Open(wiring *bus.Wiring, stop <-chan os.Signal) State {
	return runStages(State{Wiring: wiring, Shards: bus.ShardsOf(wiring.Layout, wiring.Self), stop: stop}, openingStages[:])
}

// Load waits until the cluster is bootstrapped, and loads the views and the replicas.
func Load(s State) State {
	s = runStages(s, servingStages[:])
	if s.Err == nil && len(s.stop) > 0 {
		s.Err = ErrStopped
	}
	return s
}

// ReplaceUnusableStore restarts the process with a new store if Open has found the old one unusable.
func ReplaceUnusableStore(s State) State {
	return runFailureStages(s, unusableStages[:])
}

// RetryAfterFailure restarts the process if the start has failed on corruption or on a disk error.
func RetryAfterFailure(s State) State {
	return runFailureStages(s, failureStages[:])
}

// runStages does one stage after another, and none after one that has failed, nor once this process is told to stop.
func runStages(s State, stages []func(State) State) State {
	for _, stage := range stages {
		if s.Err == nil && len(s.stop) > 0 {
			s.Err = ErrStopped
		}
		if s.Err == nil {
			s = stage(s)
		}
	}
	return s
}

// runFailureStages does what is to be done about a start that has failed, if it has; what it cannot mend stays its
// error.
func runFailureStages(s State, stages []func(State) State) State {
	for _, stage := range stages {
		if s.Err != nil {
			s = stage(s)
		}
	}
	return s
}

// setStoreAside moves a store that cannot be used aside.
func setStoreAside(s State) State {
	if !errors.Is(s.Err, store.ErrUnreadable) || store.IsDiskError(s.Err) {
		return s
	}
	aside, err := store.SetAside(s.Wiring.Config.Data, time.Now())
	if err != nil {
		s.Err = fmt.Errorf("%w; a new store cannot begin: %w", s.Err, err)
		return s
	}
	s.aside = aside
	return s
}

// beginNewStore starts this program anew with a new store, if the one that was there is set aside.
func beginNewStore(s State) State {
	if s.aside == "" {
		return s
	}
	s.Wiring.Log.Error("the store cannot be used; it is set aside, and a new one begins", "reason", s.Err, "aside",
		s.aside)
	if strings.Contains(s.Err.Error(), store.ErrOldCopy.Error()) { // the reason has come through a file
		s.Wiring.Log.Warn("if all data directories were restored from copies, stop all nodes and run node recover")
	}
	if len(s.stop) > 0 {
		s.Err = ErrStopped
		return s
	}
	s.Err = fmt.Errorf("%w; a new store cannot begin: %w", s.Err, proc.StartAnew(s.Wiring.Output))
	return s
}

// claimFolder checks that the store is this node's, and gives it the column families that it lacks. A store that cannot
// say whose it is cannot be used.
func claimFolder(s State) State {
	wiring, err := s.Wiring, error(nil)
	want := store.Identity{Format: store.Format, Cluster: wiring.Config.Cluster, Node: wiring.Config.Name,
		Ring: strings.Join(wiring.Handshake.Names, ","), Shards: wiring.Layout.Shards}
	if err = store.CheckLocal(wiring.DB); err == nil {
		wiring.Identity, err = store.Claim(wiring.DB, want)
	}
	if err == nil {
		wiring.DB, err = store.AddFamilies(wiring.DB, s.Shards)
	}
	if err == nil {
		wiring.Member, err = store.MemberID(wiring.Self, wiring.Identity)
	}
	s.Err = unusable(err)
	return s
}

// settleDamage leaves the marks that speak of what is there, and looks into all files if some could not be read.
func settleDamage(s State) State {
	wiring, bad := s.Wiring, map[int]string{}
	if s.lenient {
		bad, s.Err = store.BadFiles(wiring.DB)
	}
	if s.Err != nil {
		return s
	}
	noted, err := store.GetLocal(wiring.DB, store.MarksKey)
	if s.Err = err; err != nil {
		return s
	}
	if noted != nil && !slices.Contains(s.names, store.MarksName) {
		wiring.Log.Error("the file that names the damaged shards is gone; all count as damaged", "file",
			store.MarksName)
		s.marks = store.MarkAll("is gone")
	}
	wiring.Marks = store.SettleMarks(s.marks, bad, wiring.Member, store.FamilyIDs(wiring.DB))
	wiring.Lenient = s.lenient
	s.Err = store.SaveMarks(wiring.DB, wiring.Config.Data, wiring.Marks)
	// each column family takes a while
	if compacts := len(wiring.Marks) == 0; s.Err == nil && compacts != s.compacts {
		s.compacts, s.Err = compacts, store.SetCompactions(wiring.DB, compacts)
	}
	return s
}

// loadRaft reads Raft's saved state. What is damaged of it is not voted with: the store joins Raft anew, with its data,
// in its next generation.
func loadRaft(s State) State {
	wiring, reason := s.Wiring, s.Wiring.Marks[shard.RaftShard].Reason
	saved, err := store.ReadSaved(wiring.DB)
	if err == nil && len(saved) > 0 {
		_, err = views.Load(processOf(&wiring.Node), wiring.Layout, views.DefaultTiming, saved, proc.Clock())
	}
	if errors.Is(err, views.ErrVersion) { // nothing is damaged
		s.Err = err
		return s
	}
	if store.IsDiskError(err) {
		s.Err = err
		return s
	}
	if err != nil && reason == "" {
		reason = err.Error()
	}
	if s.saved = saved; reason == "" {
		return s
	}
	next, ok := shard.NextGeneration(wiring.Identity.Generation, wiring.Identity.Before)
	if !ok {
		s.Err = fmt.Errorf("%w: its copy of Raft's state is damaged once more after %d times: %s", store.ErrUnreadable,
			next,
			reason)
		return s
	}
	wiring.Log.Error("Raft's saved state is damaged; the store does not vote with it, and joins anew", "reason", reason)
	s.saved, wiring.Identity.Generation, wiring.Identity.Before = nil, next, next
	if s.Err = store.KeepIdentity(wiring.DB, wiring.Identity); s.Err == nil {
		wiring.DB, s.Err = store.RenewRaft(wiring.DB)
	}
	if s.Err == nil {
		delete(wiring.Marks, shard.RaftShard)
		s.Err = store.SaveMarks(wiring.DB, wiring.Config.Data, wiring.Marks)
	}
	if s.Err == nil && len(wiring.Marks) == 0 {
		s.Err = store.SetCompactions(wiring.DB, true)
	}
	if s.Err == nil {
		wiring.Member, s.Err = store.MemberID(wiring.Self, wiring.Identity)
	}
	return s
}

// startAgainAfter is how long a start waits that its disk did not let go on.
const startAgainAfter = time.Second

// awaitDisk is for a start that failed because the disk did not do what it was asked. That is no reason to end: the
// start begins anew in place, after a while, until the disk does it, or until this process is told to stop. Whoever
// watches sees a node that is not ready.
func awaitDisk(s State) State {
	if !store.IsDiskError(s.Err) {
		return s
	}
	s.Wiring.Log.Error("the disk does not let this node start; trying again until it does", "error", s.Err)
	select {
	case why := <-s.stop:
		s.Wiring.Log.Info("stopping before the disk let this node start", "signal", why.String())
		proc.Exit(s.Wiring.Output, 0)
	case <-time.After(startAgainAfter):
		s.Err = proc.StartAnew(s.Wiring.Output)
	}
	return s
}

// loadViews makes the wiring that all loops share, with the view service as its saved state has it, which is none of a
// store that is to join. The loops that are told of the views are one for each node, one for the gateways and one for
// the WAL.
func loadViews(s State) State {
	wiring := *s.Wiring
	service, err := views.Load(processOf(&wiring.Node), wiring.Layout, views.DefaultTiming, s.saved, proc.Clock())
	if s.Err = err; err != nil {
		return s
	}
	wiring.Started = true
	bus.RecordOrigin(wiring.Origin, service.State)
	wiring.Views = bus.NewViewService(service, wiring.Layout.Nodes+2)
	s.Wiring = &wiring
	return s
}

// processOf is this process as the view service has it.
func processOf(node *bus.Node) views.Process {
	return views.Process{Member: node.Member, Start: node.Start, Former: node.FormerStarts, Least: wire.Least,
		Most: wire.Most, Rules: views.EntryRules}
}

// openCerts opens what this node shows and whom it trusts, if its settings name any. Where strangers could reach a node
// that has none, that is said.
func openCerts(s State) State {
	wiring, c := s.Wiring, &s.Wiring.Config
	wiring.Certs, s.Err = certs.Start(c.Settings, config.Identity(*c), wiring.Log)
	if s.Err == nil && !wiring.Certs.On() && !c.Insecure && !proc.OnLoopback(c.Listen) {
		wiring.InsecureReason = "it listens at " + c.Listen + " without TLS: whoever reaches that reads and writes all users. " +
			"Give it --certs, or --insecure if the network keeps strangers away"
		wiring.Log.Warn("this node is open to strangers", "reason", wiring.InsecureReason)
	}
	return s
}

// salvage lets a start that met damage begin anew, without compactions and knowing of it. It returns if that is not
// what went wrong.
func salvage(s State) State {
	if !store.IsDamage(s.Err) {
		return s
	}
	wiring := s.Wiring
	found := store.Suspects(wiring.DB, wiring.Member, s.Err)
	marks, err := store.ReadMarks(wiring.Config.Data)
	for lost, m := range found {
		marks = store.AddMark(marks, lost, m)
	}
	if len(found) == 0 || err != nil || store.WriteMarks(wiring.Config.Data, marks) != nil {
		return s
	}
	wiring.Log.Error("the data of shards is damaged; the node starts anew, and they are filled again from whole copies",
		"shards", slices.Sorted(maps.Keys(found)), "error", s.Err)
	proc.StopIf(wiring.Output, proc.StartAnew(wiring.Output))
	return s
}

// ExitIncompatible is the exit code of a node whose binary does not fit the cluster's version: to start it again is of no
// use before it is another binary.
const ExitIncompatible = 3

// ExitCode returns the exit code for what keeps a node from starting.
func ExitCode(err error) int {
	switch {
	case errors.Is(err, ErrStopped):
		return 0
	case errors.Is(err, views.ErrVersion):
		return ExitIncompatible
	}
	return 1
}
