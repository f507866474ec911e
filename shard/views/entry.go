package views

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"tandem/internal/unpack"
	"tandem/shard"
)

// InitialVersion is the oldest version of the protocol that a cluster can run.
const InitialVersion = 3

// ErrVersion means that this binary must not take part in the cluster: it does not support the cluster's protocol
// version, or cannot read the Raft log.
var ErrVersion = errors.New("binary incompatible with the cluster's version")

// entryFormat is the version of the encoding of a Raft log entry. An entry is a msgpack array of numbers: entryFormat,
// the entry's kind, and then its content. Empty entries and membership changes are encoded by Raft.
const entryFormat = 1

// The kinds of Raft log entry. To add one, give it a number here and a row in EntryRules.
const (
	// EntryViews proposes view changes. Each shard.Proposal in it is encoded as proposalFields numbers.
	EntryViews uint64 = iota + 1

	// EntryStart records the start of a process: member id, start number, nonce, max supported version, and the nonces
	// of the store's earlier starts.
	EntryStart

	// EntryVersion raises the cluster's version. Its only number is the new version.
	EntryVersion

	// EntryTopology replaces the cluster's topology; see TopologyEntry.
	EntryTopology

	// EntryLearner begins a move. Its numbers are the shard, the expected epoch, and the node that gets a replica.
	EntryLearner

	// EntryWitness is like EntryViews, for views that may have a witness. Each proposal is encoded as witnessFields
	// numbers.
	EntryWitness

	// EntryIndex enables or disables an index; see IndexEntry.
	EntryIndex

	// EntryConstraint creates, drops or confirms a unique constraint; see CreateEntry.
	EntryConstraint

	// EntrySalvagedStart is an EntryStart of a store on which an operator has just accepted the loss of some users.
	EntrySalvagedStart

	// EntryLoss accepts a loss of writes; see LossEntry.
	EntryLoss

	// EntryPrivate changes the private attributes; see PrivateEntry.
	EntryPrivate

	// EntryZone records a node's zone. Its numbers are the member id, and the bytes of the zone's name.
	EntryZone

	// EntryCheckpoint records a Checkpoint. Its numbers are the member id, its process's nonce, and the number.
	EntryCheckpoint

	// EntryFieldIndex enables or disables a field index; see FieldIndexEntry.
	EntryFieldIndex
)

// EntryRule defines a kind of entry.
type EntryRule struct {
	// Since is the first cluster version in which the entry may be proposed.
	Since uint64

	// Apply returns the state after the entry, without modifying the state passed in. numbers is the entry's content.
	// An entry whose conditions the state does not meet, such as a proposal for an old epoch, has no effect. Apply
	// returns ErrState if numbers is malformed. That must not depend on earlier entries, because Load skips them.
	Apply func(state State, numbers []uint64) (State, error)
}

// EntryRules maps the kinds of entry that this binary knows to their rules. The table never changes.
var EntryRules = map[uint64]EntryRule{
	EntryViews:   {Since: InitialVersion, Apply: applyViews},
	EntryStart:   {Since: InitialVersion, Apply: applyStart},
	EntryVersion: {Since: InitialVersion, Apply: applyVersion},

	EntryTopology: {Since: shard.ResizesSince, Apply: applyTopology},
	EntryLearner:  {Since: shard.ResizesSince, Apply: applyLearner},
	EntryWitness:  {Since: shard.WitnessesSince, Apply: applyWitness},
	EntryIndex:    {Since: shard.IndexesSince, Apply: applyIndex},

	EntryConstraint:    {Since: shard.UniqueSince, Apply: applyConstraint},
	EntrySalvagedStart: {Since: shard.UniqueSince, Apply: applySalvagedStart},

	EntryLoss:    {Since: shard.RecoverySince, Apply: applyLoss},
	EntryPrivate: {Since: shard.PrivateSince, Apply: applyPrivate},
	EntryZone:    {Since: shard.ZonesSince, Apply: applyZone},

	EntryCheckpoint: {Since: shard.HealingSince, Apply: applyCheckpoint},

	EntryFieldIndex: {Since: shard.FieldIndexesSince, Apply: applyFieldIndex},
}

func applyViews(state State, numbers []uint64) (State, error) {
	proposals, err := proposalsOf(numbers)
	if err != nil {
		return state, err
	}

	before := state.Views
	state.Views = Decide(before, proposals)
	decideCutovers(&state, proposals)
	state.Topology = clearLearners(state.Topology, before, state.Views)

	return state, nil
}

// applyStart records the start of a member's process, unless that process runs on a stale copy of the store.
func applyStart(state State, numbers []uint64) (State, error) {
	if len(numbers) < 4 || len(numbers) > 4+FormerStarts {
		return state, fmt.Errorf("%w: the Raft entry for a process start has %d numbers, expected a member id, start number, nonce, version and up to %d earlier nonces",
			ErrState, len(numbers), FormerStarts)
	}

	member := numbers[0]
	start := Start{Number: numbers[1], Nonce: numbers[2]}
	maxVersion := numbers[3]
	remembered := rememberedStarts(start, numbers[4:])

	node := shard.NodeOf(member)
	if !isMember(state.Members, node, member) || isStaleCopy(remembered, state.Starts[node]) {
		return state, nil
	}

	state.Starts = slices.Clone(state.Starts)
	state.Starts[node] = start
	state.Speaks = slices.Clone(state.Speaks)
	state.Speaks[node] = maxVersion

	return state, nil
}

// applyVersion raises the cluster's version by one, if all members support the new one.
func applyVersion(state State, numbers []uint64) (State, error) {
	if len(numbers) != 1 {
		return state, fmt.Errorf("%w: the Raft entry that raises the version has %d numbers, expected 1", ErrState, len(numbers))
	}

	version := numbers[0]
	if version == state.Version+1 && CommonVersion(&state) >= version {
		state.Version = version
	}

	return state, nil
}

// CommonVersion returns the highest protocol version that all members support, or 0 if that is not known.
func CommonVersion(state *State) uint64 {
	var speaks []uint64
	for node, member := range state.Members {
		if member != 0 {
			speaks = append(speaks, state.Speaks[node])
		}
	}
	if len(speaks) == 0 {
		return 0
	}

	return slices.Min(speaks)
}

// AwaitsVersion reports whether a cluster has yet to activate first, the version with which a node founded it. It is
// false if some member is known to support no more than the active version.
func AwaitsVersion(state *State, first uint64) bool {
	holdsBack := func(speaks uint64) bool { return speaks != 0 && speaks <= state.Version }

	return state.Version < first && !slices.ContainsFunc(state.Speaks, holdsBack)
}

// raiseVersion makes the Raft leader propose the highest protocol version that all members support, once they have
// supported it for Timing.RaiseAfter. By then a downgrade is unlikely (rule R22). Every node counts that time, so that
// frequent elections cannot postpone an upgrade for ever.
func raiseVersion(c Service, now int64) Service {
	common := CommonVersion(&c.State)
	isLeader := c.Raft.BasicStatus().RaftState == raft.StateLeader

	if common > 0 { // another founder may run an earlier release
		c.FirstVersion = min(c.FirstVersion, common)
	}
	founding := common == c.FirstVersion // this node then proposes too, because the leader may not be a founder

	switch {
	case c.Unhealthy || common <= c.State.Version:
		c.upgradableTo = 0
	case c.upgradableTo != common: // the time spent waiting for another version does not count
		c.upgradableTo = common
		c.raiseAt = now + c.Timing.RaiseAfter
		restarted := slices.ContainsFunc(c.State.Starts, func(s Start) bool { return s.Number > 1 })
		forIndexes := c.FirstIndexes != 0 && c.State.Version < shard.IndexesSince
		forUnique := c.FirstUnique && c.State.Version < shard.UniqueSince
		isNew := c.Timing.RaiseNew && !restarted
		if isNew || founding || forIndexes || forUnique {
			c.raiseAt = now
		}
	case (isLeader || founding) && now >= c.raiseAt:
		c.raiseAt = now + confChangeEvery // a proposal may get lost
		for version := c.State.Version + 1; version <= common; version++ {
			_ = c.Raft.Propose(packNumbers(entryNumbers(EntryVersion, version)))
		}
	}

	return c
}

// entryNumbers prefixes the numbers of an entry with its format and kind.
func entryNumbers(kind uint64, numbers ...uint64) []uint64 {
	return append([]uint64{entryFormat, kind}, numbers...)
}

// EncodeEntry encodes a Raft log entry of the given kind.
func EncodeEntry(kind uint64, numbers ...uint64) []byte {
	return packNumbers(entryNumbers(kind, numbers...))
}

// applyEntry applies a committed Raft log entry to the cluster state. If this binary cannot read the entry it returns
// ErrVersion, and neither that entry nor any later one may be applied (rule R22).
func applyEntry(c Service, entry *raftpb.Entry, out []Effect) (Service, []Effect, error) {
	if c.Over {
		return c, out, nil
	}

	if hasPayload(entry) {
		next, err := nextState(c.Mine.Rules, c.State, entry.GetData())
		if err != nil {
			return c, out, err
		}
		next.Tenures = nextTenures(&next, c.State.Views)
		if !slices.Equal(next.Checkpoints, c.State.Checkpoints) { // after a power failure, handshakes must know it at once
			c.saveCommit = true
			c.queue = append(c.queue, queuedWrite{})
		}
		c.State = next
	}
	c.State.Index = entry.GetIndex()

	change := validConfChange(c, entry)
	if change == nil {
		return c, out, nil
	}

	var note string
	if steps := change.GetChanges(); replacesStore(steps) {
		before := c.State.Views
		c.State, note = replaceMember(c.State, steps[0].GetNodeId())
		c.State.Topology = clearLearners(c.State.Topology, before, c.State.Views)
		c.State.Tenures = nextTenures(&c.State, before)
		out = append(out, Effect{Kind: Note, Text: note})
	} else {
		for _, step := range steps {
			c.State, note = changeMember(c.State, step)
			if note != "" {
				out = append(out, Effect{Kind: Note, Text: note})
			}
		}
	}

	c.Conf = c.Raft.ApplyConfChange(change)
	c.saveCommit = true
	c.queue = append(c.queue, queuedWrite{}) // forces a Save now, so that the change's commit index is stored promptly

	return c, out, nil
}

// hasPayload reports whether a Raft log entry carries data of this package, rather than being Raft's empty entry or a
// membership change.
func hasPayload(entry *raftpb.Entry) bool {
	return entry.GetType() == raftpb.EntryNormal && len(entry.GetData()) > 0
}

// nextState returns the state after an encoded entry. It returns ErrVersion if the entry is malformed, or has an
// unknown format or kind. Other binaries may be able to read such an entry, so it must not be skipped.
func nextState(rules map[uint64]EntryRule, state State, data []byte) (State, error) {
	var numbers []uint64
	rest, err := unpack.First(data, &numbers)
	if err != nil {
		return state, fmt.Errorf(unreadableEntry+"%w", ErrVersion, err)
	}
	if len(rest) > 0 || len(numbers) < 2 || numbers[0] != entryFormat {
		return state, fmt.Errorf(unreadableEntry+"expected format %d, a kind and no trailing bytes, found %v and %d trailing bytes",
			ErrVersion, entryFormat, numbers[:min(len(numbers), 2)], len(rest))
	}

	rule, ok := rules[numbers[1]]
	if !ok {
		return state, fmt.Errorf(unreadableEntry+"unknown kind %d", ErrVersion, numbers[1])
	}

	next, err := rule.Apply(state, numbers[2:])
	if err != nil {
		return state, fmt.Errorf(unreadableEntry+"%w", ErrVersion, err)
	}

	return next, nil
}

// unreadableEntry is the common prefix of the format strings of nextState's errors.
const unreadableEntry = "%w: cannot read a Raft log entry (this binary is older than the cluster, or the log is corrupt): "

// witnessFields is how many numbers encode a proposal in an EntryWitness: those of an EntryViews, then Witness.Node and
// Witness.Named.
const witnessFields = proposalFields + 2

// witnessNumbers converts proposals to the numbers of an EntryWitness.
func witnessNumbers(proposals []shard.Proposal) []uint64 {
	numbers := make([]uint64, 0, witnessFields*len(proposals))
	for _, p := range proposals {
		numbers = appendView(append(numbers, uint64(p.Shard), p.Epoch), p.View)
		numbers = append(numbers, uint64(p.View.Witness.Node), p.View.Witness.Named)
	}

	return numbers
}

// applyWitness is like applyViews, for proposals of which some have a witness.
func applyWitness(state State, numbers []uint64) (State, error) {
	if len(numbers)%witnessFields != 0 {
		return state, fmt.Errorf("%w: the Raft entry for views with witnesses has %d numbers, expected %d for "+
			"each proposal", ErrState, len(numbers), witnessFields)
	}

	var proposals []shard.Proposal
	for n := range slices.Chunk(numbers, witnessFields) {
		p := shard.Proposal{Shard: int(n[0]), Epoch: n[1], View: viewOf(n[2:])}

		// If the proposed witness has been removed from the cluster, accept the view without a witness. Rejecting it
		// would block the shard, because the proposer repeats the same proposal until the view changes.
		if node := n[proposalFields]; node < uint64(len(state.Members)) && state.Members[node] != 0 {
			p.View.Witness = shard.Witness{Node: int(node), Named: n[proposalFields+1]}
		}
		if p.View.Witness.Named == 0 {
			p.View.Witness = shard.Witness{}
		}
		proposals = append(proposals, p)
	}

	before := state.Views
	state.Views = Decide(before, proposals)
	decideCutovers(&state, proposals)
	state.Topology = clearLearners(state.Topology, before, state.Views)

	return state, nil
}

// mayWitness reports whether the witness of view v, if it has one, is valid after the view old. A new witness may be
// named only if old was in sync. Otherwise the witness must be the same as in old (rule R42).
func mayWitness(old, v shard.View) bool {
	w := v.Witness
	named := old.InSync && w.Named == v.Epoch && w.Node != v.Leader && w.Node != v.Backup
	allowed := !v.InSync && (named || w == old.Witness)

	return w.Named == 0 || allowed
}
