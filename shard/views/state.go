package views

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/internal/unpack"
	"tandem/shard"
	"tandem/shard/index"

	"github.com/vmihailenco/msgpack/v5"
)

// State is the cluster state that the nodes agree on. It is the result of applying the Raft log up to Index, so equal
// indexes mean equal states on all nodes. It is immutable: applying an entry copies the slices that change. A store
// that has not joined yet has the zero State.
//
// Invariant: Views has one element for each shard. Members, Starts and Speaks have one for each node.
type State struct {
	Index       uint64   // Raft index; invariant: it never decreases, and grows whenever the state changes
	Version     uint64   // the cluster's active protocol version; invariant: it never decreases
	Incarnation [16]byte // identifies the cluster; invariant: it never changes

	// Views holds the view of each shard.
	//
	// Invariant: a view's leader and backup are two nodes that have members. A view changes only to a later epoch. An
	// out-of-sync backup becomes leader in the next epoch only if the view keeps its witness, if the leader's store
	// is replaced, or if a loss is accepted (rules R6, R13, R75).
	Views []shard.View

	// Members holds the member id of each node's store, or 0 for an empty slot or a node that has not joined. A member
	// votes in Raft unless it has lost its vote as a leaving node (rules R63, R64).
	//
	// Invariant: shard.NodeOf(Members[i]) is i or -1, and no member is also in Replaced. An id that is removed from
	// Members is added to Replaced.
	Members []uint64

	// Starts identifies, for each node, the latest process that started on the node's store. An element is zero until
	// the store's first start is recorded.
	//
	// Invariant: a member's start number never decreases (rule R23).
	Starts []Start

	Speaks   []uint64 // for each node, the highest protocol version that its latest process supports
	Replaced []uint64 // ids of former members, oldest first, which may never rejoin; invariant: append-only

	// Topology has nothing but zones until an operator first changes the nodes.
	//
	// Invariant: its revision grows whenever it changes. It has a slot for each node. A shard loses its learner only
	// in a new epoch (rule R34).
	Topology shard.Topology

	// Indexes and IndexedFields are the enabled secondary indexes, which every replica builds and maintains.
	//
	// Invariant: IndexRevision grows whenever either changes. It is 0 until the first index is enabled.
	Indexes       shard.IndexSet
	IndexedFields index.Fields
	IndexRevision uint64

	Constraints shard.Constraints
	Private     shard.Private

	// These are nil before shard.HealingSince.
	Checkpoints []Checkpoint   // at most one for each node
	Tenures     []shard.Tenure // by shard
}

// ErrState means that an encoded State, or the content of a Raft log entry, is malformed.
var ErrState = errors.New("invalid cluster state record")

// The versions of the encoding of a State.
const (
	stateFormat   = 2
	resizedFormat = 3 // stateFormat followed by the topology; used once the nodes have changed
	witnessFormat = 4 // adds each shard's witness, before any topology; used while some view has one
	indexedFormat = 5 // any of the above plus indexFields numbers; used once an index was enabled

	// constrainedFormat is followed by the length of the constraints, the constraints, and then a state in any of the
	// formats above. It is used once a constraint was created.
	constrainedFormat = 6

	// privateFormat is followed by the revision of the private attributes, the length of their keys as text, that text,
	// and then a state in any of the formats above. It is used once that revision is set.
	privateFormat = 7

	// zonedFormat is like constrainedFormat, for the nodes' zones, joined by commas. It is used once a node has a zone.
	zonedFormat = 8

	// progressFormat is followed by the numbers of checkpoints and of tenures, their fields, and then a state in any of
	// the formats above.
	progressFormat = 9

	// fieldsFormat is like zonedFormat, for the name in each slot of a field index. It is used while there is one.
	fieldsFormat = 10
)

// indexFields is how many numbers indexedFormat appends to a state: the format of the preceding data, State.Indexes,
// and State.IndexRevision.
const indexFields = 3

// Decide returns the views after some proposals, without modifying the views passed in. Each proposal succeeds or fails
// by itself (rule R6). To succeed, a proposal must be based on the shard's current epoch and keep the same two nodes.
// It may make an out-of-sync backup the leader only if the view keeps its witness, from which the backup has fetched
// the missing writes (rule R47).
func Decide(views []shard.View, proposals []shard.Proposal) []shard.View {
	views = slices.Clone(views)

	for _, p := range proposals {
		if p.Shard < 0 || p.Shard >= len(views) {
			continue
		}

		old := views[p.Shard]
		same := p.View.Leader == old.Leader && p.View.Backup == old.Backup
		backupMayLead := old.InSync || shard.Witnessed(p.View)
		swapped := p.View.Leader == old.Backup && p.View.Backup == old.Leader && backupMayLead
		isNext := old.Epoch == p.Epoch && p.View.Epoch == p.Epoch+1
		if isNext && (same || swapped) && mayWitness(old, p.View) {
			views[p.Shard] = p.View
		}
	}

	return views
}

// packNumbers encodes numbers as a msgpack array.
func packNumbers(numbers []uint64) []byte {
	var b bytes.Buffer // writing to it cannot fail
	e := msgpack.NewEncoder(&b)

	_ = e.EncodeArrayLen(len(numbers))
	for _, n := range numbers {
		_ = e.EncodeUint(n)
	}

	return b.Bytes()
}

// appendView appends the four numbers of a view: epoch, leader, backup, and 1 if the backup is in sync.
func appendView(numbers []uint64, v shard.View) []uint64 {
	return append(numbers, v.Epoch, uint64(v.Leader), uint64(v.Backup), numberOf(v.InSync))
}

// viewOf is the inverse of appendView.
func viewOf(n []uint64) shard.View {
	return shard.View{Epoch: n[0], Leader: int(n[1]), Backup: int(n[2]), InSync: n[3] == 1}
}

// proposalFields is how many numbers encode a proposal: the shard, the expected epoch, and the new view.
const proposalFields = 6

// proposalNumbers converts proposals to numbers.
func proposalNumbers(proposals []shard.Proposal) []uint64 {
	numbers := make([]uint64, 0, proposalFields*len(proposals))
	for _, p := range proposals {
		numbers = append(numbers, uint64(p.Shard), p.Epoch)
		numbers = appendView(numbers, p.View)
	}

	return numbers
}

// proposalsOf is the inverse of proposalNumbers. It returns ErrState for malformed input.
func proposalsOf(numbers []uint64) ([]shard.Proposal, error) {
	if len(numbers)%proposalFields != 0 {
		return nil, fmt.Errorf("%w: the Raft entry that changes views has %d numbers, expected %d for each proposal",
			ErrState, len(numbers), proposalFields)
	}

	proposals := make([]shard.Proposal, len(numbers)/proposalFields)
	for i := range proposals {
		n := numbers[proposalFields*i:]
		proposals[i] = shard.Proposal{Shard: int(n[0]), Epoch: n[1], View: viewOf(n[2:])}
	}

	return proposals, nil
}

// stateHeader is how many numbers of an encoded State precede the contents of its slices.
const stateHeader = 8

// stateNumbers flattens a state into numbers for encoding: a header of stateHeader numbers, then the contents of the
// state's slices.
func stateNumbers(state State) []uint64 {
	numbers := []uint64{
		stateFormat,
		state.Index,
		state.Version,
		binary.BigEndian.Uint64(state.Incarnation[:8]),
		binary.BigEndian.Uint64(state.Incarnation[8:]),
		uint64(len(state.Members)),
		uint64(len(state.Views)),
		uint64(len(state.Replaced)),
	}

	numbers = append(numbers, state.Members...)
	for _, s := range state.Starts {
		numbers = append(numbers, s.Number, s.Nonce)
	}
	numbers = append(numbers, state.Speaks...)
	numbers = append(numbers, state.Replaced...)
	for _, v := range state.Views {
		numbers = appendView(numbers, v)
	}

	if slices.ContainsFunc(state.Views, shard.Witnessed) {
		numbers[0] = witnessFormat
		for _, v := range state.Views {
			numbers = append(numbers, uint64(v.Witness.Node), v.Witness.Named)
		}
	}

	if state.Topology.Revision > 0 {
		numbers[0] = max(numbers[0], resizedFormat)
		numbers = appendTopology(numbers, &state.Topology)
	}

	if state.IndexRevision > 0 {
		numbers = append(numbers, numbers[0], uint64(state.Indexes), state.IndexRevision)
		numbers[0] = indexedFormat
	}

	if state.Constraints.Revision > 0 {
		constraints := appendConstraints(nil, &state.Constraints)
		numbers = slices.Concat([]uint64{constrainedFormat, uint64(len(constraints))}, constraints, numbers)
	}

	if state.Private.Revision > 0 {
		keys := appendText(nil, strings.Join(state.Private.Keys, " "))
		numbers = slices.Concat([]uint64{privateFormat, state.Private.Revision, uint64(len(keys))}, keys, numbers)
	}

	if state.Topology.Zones != nil {
		zones := strings.Join(state.Topology.Zones, ",")
		numbers = append(appendText([]uint64{zonedFormat, uint64(len(zones))}, zones), numbers...)
	}

	if state.Tenures != nil {
		numbers = append(progressNumbers(&state), numbers...)
	}

	if state.IndexedFields != (index.Fields{}) {
		numbers = append(fieldNumbers(state.IndexedFields), numbers...)
	}

	return numbers
}

// readState decodes the state of a cluster that was founded with the layout l; l.Nodes is ignored if the nodes have
// changed. Every error wraps ErrState. If the data has a newer format than this binary reads, it also wraps ErrVersion.
func readState(data []byte, l shard.Layout) (State, error) {
	var numbers []uint64
	trailing, err := unpack.First(data, &numbers)
	if err != nil {
		return State{}, fmt.Errorf("%w: decoding %d bytes as an array of numbers: %w", ErrState, len(data), err)
	}
	if len(trailing) > 0 {
		return State{}, fmt.Errorf("%w: %d trailing bytes after the state", ErrState, len(trailing))
	}

	fields, numbers := cutFields(numbers)
	checkpoints, tenures, numbers := cutProgress(numbers, l.Shards)
	zones, numbers := cutNames(numbers, zonedFormat)
	private, numbers := cutPrivate(numbers)
	var constraints shard.Constraints
	if len(numbers) > 0 && numbers[0] == constrainedFormat {
		constraints, numbers, err = cutConstraints(numbers)
		if err != nil {
			return State{}, err
		}
	}

	if len(numbers) > 0 && numbers[0] > fieldsFormat {
		return State{}, fmt.Errorf("%w: %w: this binary is older than the cluster: the state has format %d, the binary reads format %d",
			ErrVersion, ErrState, numbers[0], fieldsFormat)
	}

	var indexes, indexRevision uint64
	if end := len(numbers) - indexFields; end > 0 && numbers[0] == indexedFormat {
		numbers[0] = numbers[end]
		indexes, indexRevision = numbers[end+1], numbers[end+2]
		numbers = numbers[:end]
	}
	if len(numbers) < stateHeader || numbers[0] < stateFormat || numbers[0] > witnessFormat {
		return State{}, fmt.Errorf("%w: the record is too short or has an unknown format, expected format %d or later",
			ErrState, stateFormat)
	}

	nodes := numbers[5]
	shards := numbers[6]
	replaced := numbers[7]
	length := stateHeader + 4*nodes + replaced + 4*shards
	witnessed := numbers[0] == witnessFormat
	if witnessed {
		length += 2 * shards
	}

	resized := numbers[0] == resizedFormat || witnessed && uint64(len(numbers)) > length
	if !resized && nodes != uint64(l.Nodes) || nodes > shard.MaxNodes || shards != uint64(l.Shards) {
		return State{}, fmt.Errorf("%w: the state has %d nodes and %d shards, but this node expects %d nodes and %d shards", ErrState, nodes, shards,
			l.Nodes, l.Shards)
	}
	if replaced > uint64(len(numbers)) || uint64(len(numbers)) < length || uint64(len(numbers)) > length && !resized {
		return State{}, fmt.Errorf("%w: the encoded state has %d numbers, the wrong length for a state with %d replaced stores", ErrState,
			len(numbers), replaced)
	}

	if indexes >= 1<<shard.NumIndexes {
		return State{}, fmt.Errorf("%w: %w: this binary is older than the cluster: the cluster state lists "+
			"an unknown index on a user field", ErrVersion, ErrState)
	}

	state := State{Index: numbers[1], Version: numbers[2], Indexes: shard.IndexSet(indexes), IndexRevision: indexRevision,
		IndexedFields: fields, Constraints: constraints, Private: private, Checkpoints: checkpoints, Tenures: tenures}
	binary.BigEndian.PutUint64(state.Incarnation[:8], numbers[3])
	binary.BigEndian.PutUint64(state.Incarnation[8:], numbers[4])
	rest := numbers[stateHeader:]

	state.Members = rest[:nodes:nodes]
	rest = rest[nodes:]

	state.Starts = make([]Start, nodes)
	for i := range state.Starts {
		state.Starts[i] = Start{Number: rest[2*i], Nonce: rest[2*i+1]}
	}
	rest = rest[2*nodes:]

	state.Speaks = rest[:nodes:nodes]
	rest = rest[nodes:]

	state.Replaced = rest[:replaced:replaced]
	rest = rest[replaced:]

	state.Views = make([]shard.View, shards)
	for i := range state.Views {
		state.Views[i] = viewOf(rest[4*i:])
		if at := 4*len(state.Views) + 2*i; witnessed {
			state.Views[i].Witness = shard.Witness{Node: int(rest[at]), Named: rest[at+1]}
		}
	}

	if resized {
		state.Topology, err = readTopology(numbers[length:], l.Shards)
	}
	state.Topology.Zones = zones
	if err == nil && resized && len(state.Topology.Slots) != len(state.Members) {
		err = fmt.Errorf("%w: the state's topology lists %d node numbers, but its list of members has %d",
			ErrState, len(state.Topology.Slots), nodes)
	}

	return state, err
}
