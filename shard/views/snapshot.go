package views

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"tandem/internal/unpack"
	"tandem/shard"
	"tandem/shard/index"
)

// A snapshot is a State as numbers: some optional sections, and then the base. Each part begins with its format. A part
// is written only once the cluster uses its feature, so that earlier releases can read the state until then.

// The formats of the base. In each, it begins like this:
//
//	header    format, Index, Version, two halves of Incarnation, and the numbers of nodes, shards and replaced stores
//	nodes     each node's member id, then each node's start number and nonce, then each node's version
//	replaced  the member id of each replaced store
//	views     each shard's epoch, leader and backup, and 1 if the backup is in sync, or else 0
const (
	stateFormat   = 2
	resizedFormat = 3 // the topology follows
	witnessFormat = 4 // each view's witness follows, and then the topology if the nodes have changed
	indexedFormat = 5 // the base ends in a trailer: one of the formats above, State.Indexes and State.IndexRevision

	trailerFields = 3
)

// The formats of the sections. The newest comes first in a snapshot.
const (
	constrainedFormat = 6  // the unique constraints
	privateFormat     = 7  // the private attributes
	zonedFormat       = 8  // the nodes' zones
	progressFormat    = 9  // the checkpoints and tenures
	fieldsFormat      = 10 // the name in each slot of a field index
	authFormat        = 11 // whether tokens are required
	whereaboutsFormat = 12 // where one store is; the section repeats

	newestFormat = whereaboutsFormat
)

// stateNumbers encodes a state.
func stateNumbers(state State) (numbers []uint64) {
	for _, w := range state.Whereabouts {
		numbers = appendWhereabouts(append(numbers, whereaboutsFormat), w)
	}
	numbers = append(numbers, sectionNumbers(&state)...)
	if state.Constraints.Revision > 0 {
		constraints := constraintNumbers(&state.Constraints)
		numbers = append(numbers, constrainedFormat, uint64(len(constraints)))
		numbers = append(numbers, constraints...)
	}

	isResized := state.Topology.Revision > 0
	format := uint64(stateFormat)
	switch {
	case slices.ContainsFunc(state.Views, shard.Witnessed):
		format = witnessFormat
	case isResized:
		format = resizedFormat
	}

	var trailer []uint64
	if state.IndexRevision > 0 {
		trailer = []uint64{format, uint64(state.Indexes), state.IndexRevision}
		numbers = append(numbers, indexedFormat)
	} else {
		numbers = append(numbers, format)
	}

	numbers = append(numbers, state.Index, state.Version)
	numbers = append(numbers, binary.BigEndian.Uint64(state.Incarnation[:8]))
	numbers = append(numbers, binary.BigEndian.Uint64(state.Incarnation[8:]))
	numbers = append(numbers, uint64(len(state.Members)), uint64(len(state.Views)), uint64(len(state.Replaced)))

	numbers = append(numbers, state.Members...)
	for _, s := range state.Starts {
		numbers = append(numbers, s.Number, s.Nonce)
	}
	numbers = append(numbers, state.Speaks...)
	numbers = append(numbers, state.Replaced...)
	for _, v := range state.Views {
		numbers = appendView(numbers, v)
	}

	if format == witnessFormat {
		for _, v := range state.Views {
			numbers = append(numbers, uint64(v.Witness.Node), v.Witness.Named)
		}
	}
	if isResized {
		numbers = appendTopology(numbers, &state.Topology)
	}

	return append(numbers, trailer...)
}

// sectionNumbers encodes the sections between the whereabouts and the constraints.
func sectionNumbers(state *State) (numbers []uint64) {
	if state.Auth.Revision > 0 {
		numbers = append(numbers, authFormat, state.Auth.Revision, numberOf(state.Auth.Required))
	}

	if state.IndexedFields != (index.Fields{}) {
		names := strings.Join(state.IndexedFields[shard.NumIndexes:], ",")
		numbers = append(numbers, fieldsFormat, uint64(len(names)))
		numbers = appendText(numbers, names)
	}

	if state.Tenures != nil {
		numbers = append(numbers, progressFormat, uint64(len(state.Checkpoints)), uint64(len(state.Tenures)))
		for _, c := range state.Checkpoints {
			numbers = append(numbers, c.Member, c.Number)
		}
		for _, t := range state.Tenures {
			numbers = append(numbers, t.Since, uint64(t.Former), t.FormerSince, t.Unbroken)
		}
	}

	if state.Topology.Zones != nil {
		zones := strings.Join(state.Topology.Zones, ",")
		numbers = append(numbers, zonedFormat, uint64(len(zones)))
		numbers = appendText(numbers, zones)
	}

	if state.Private.Revision > 0 {
		keys := strings.Join(state.Private.Keys, " ")
		numbers = append(numbers, privateFormat, state.Private.Revision, uint64(len(keys)))
		numbers = appendText(numbers, keys)
	}

	return numbers
}

// readState decodes the state of a cluster that was founded with the layout l; l.Nodes is ignored if the nodes have
// changed. Every error wraps ErrState. If the data has a newer format than this binary reads, it also wraps ErrVersion.
func readState(data []byte, l shard.Layout) (State, error) {
	r := &reader{}
	trailing, err := unpack.First(data, &r.rest)
	if err != nil {
		return State{}, fmt.Errorf("%w: decoding %d bytes as an array of numbers: %w", ErrState, len(data), err)
	}
	if len(trailing) > 0 {
		return State{}, fmt.Errorf("%w: %d trailing bytes after the state", ErrState, len(trailing))
	}

	var whereabouts []Whereabouts
	for accept(r, whereaboutsFormat) {
		whereabouts = append(whereabouts, readWhereabouts(r))
	}
	state := readSections(r, l.Shards)
	state.Whereabouts = whereabouts
	if accept(r, constrainedFormat) {
		state.Constraints, err = readConstraints(r)
		if err != nil {
			return State{}, err
		}
	}

	// The header says how many numbers follow. Once it is accepted, no read below goes past the end.
	h, err := readHeader(r, &state, l)
	if err != nil {
		return State{}, err
	}

	state.Members = take(r, h.nodes)
	state.Starts = make([]Start, h.nodes)
	for node := range state.Starts {
		state.Starts[node] = Start{Number: next(r), Nonce: next(r)}
	}
	state.Speaks = take(r, h.nodes)
	state.Replaced = take(r, h.replaced)
	state.Views = make([]shard.View, l.Shards)
	for s := range state.Views {
		state.Views[s] = readView(r)
	}

	if h.hasWitnesses {
		for s := range state.Views {
			state.Views[s].Witness = shard.Witness{Node: int(next(r)), Named: next(r)}
		}
	}
	if !h.hasTopology {
		return state, nil
	}

	zones := state.Topology.Zones
	state.Topology, err = readTopology(r.rest, l.Shards)
	if err != nil {
		return State{}, err
	}
	state.Topology.Zones = zones
	if slots := len(state.Topology.Slots); slots != len(state.Members) {
		return State{}, fmt.Errorf("%w: the state's topology lists %d node numbers, but its list of members has %d",
			ErrState, slots, h.nodes)
	}

	return state, nil
}

// readSections is the inverse of sectionNumbers. If a section is malformed, it leaves no numbers in r.
func readSections(r *reader, shards int) (state State) {
	if accept(r, authFormat) {
		state.Auth = shard.Auth{Revision: next(r), Required: next(r) == 1}
	}

	if accept(r, fieldsFormat) {
		names := textOf(take(r, next(r)))
		copy(state.IndexedFields[shard.NumIndexes:], strings.Split(names, ","))
	}

	if accept(r, progressFormat) {
		checkpoints, tenures := next(r), next(r)
		if checkpoints > shard.MaxNodes || tenures != uint64(shards) {
			r.rest = nil
			return state
		}

		for range checkpoints {
			state.Checkpoints = append(state.Checkpoints, Checkpoint{Member: next(r), Number: next(r)})
		}
		for range tenures {
			t := shard.Tenure{Since: next(r), Former: int(next(r)), FormerSince: next(r), Unbroken: next(r)}
			state.Tenures = append(state.Tenures, t)
		}
	}

	if accept(r, zonedFormat) {
		zones := textOf(take(r, next(r)))
		state.Topology.Zones = strings.Split(zones, ",")
	}

	if accept(r, privateFormat) {
		state.Private.Revision = next(r)
		keys := textOf(take(r, next(r)))
		state.Private.Keys = strings.Fields(keys)
	}

	return state
}

// header describes the rest of a snapshot's base.
type header struct {
	nodes, replaced           uint64
	hasWitnesses, hasTopology bool
}

// readHeader reads the header and the trailer of a snapshot's base into state, and checks the length of what lies
// between them.
func readHeader(r *reader, state *State, l shard.Layout) (h header, err error) {
	const nodeFields, witnessFields = 4, 2 // a node has a member id, a start number, a nonce and a version

	format := next(r)
	if format > newestFormat {
		return h, fmt.Errorf("%w: %w: this binary is older than the cluster: the state has format %d, the binary reads "+
			"format %d", ErrVersion, ErrState, format, newestFormat)
	}

	var indexes uint64
	if end := len(r.rest) - trailerFields; format == indexedFormat && end >= 0 {
		trailer := &reader{rest: r.rest[end:]}
		r.rest = r.rest[:end]
		format = next(trailer)
		indexes = next(trailer)
		state.IndexRevision = next(trailer)
	}
	length := 1 + len(r.rest)

	state.Index = next(r)
	state.Version = next(r)
	binary.BigEndian.PutUint64(state.Incarnation[:8], next(r))
	binary.BigEndian.PutUint64(state.Incarnation[8:], next(r))
	h.nodes = next(r)
	shards := next(r)
	h.replaced = next(r)
	if r.short || format < stateFormat || format > witnessFormat {
		return h, fmt.Errorf("%w: the record is too short or has an unknown format, expected format %d or later",
			ErrState, stateFormat)
	}

	left := uint64(len(r.rest))
	needed := nodeFields*h.nodes + h.replaced + viewFields*shards // without the topology
	h.hasWitnesses = format == witnessFormat
	if h.hasWitnesses {
		needed += witnessFields * shards
	}
	h.hasTopology = format == resizedFormat || (h.hasWitnesses && left > needed)

	nodesFit := h.nodes <= shard.MaxNodes && (h.hasTopology || h.nodes == uint64(l.Nodes))
	lengthFits := left == needed || (left > needed && h.hasTopology)
	switch {
	case !nodesFit || shards != uint64(l.Shards):
		return h, fmt.Errorf("%w: the state has %d nodes and %d shards, but this node expects %d nodes and %d shards",
			ErrState, h.nodes, shards, l.Nodes, l.Shards)
	case !lengthFits || h.replaced > left: // a huge count could have made needed overflow
		return h, fmt.Errorf("%w: the encoded state has %d numbers, the wrong length for a state with %d replaced stores",
			ErrState, length, h.replaced)
	case indexes >= 1<<shard.NumIndexes:
		return h, fmt.Errorf("%w: %w: this binary is older than the cluster: the cluster state lists "+
			"an unknown index on a user field", ErrVersion, ErrState)
	}
	state.Indexes = shard.IndexSet(indexes)

	return h, nil
}

// constraintNumbers encodes the revision, and then each constraint.
func constraintNumbers(all *shard.Constraints) []uint64 {
	numbers := []uint64{all.Revision}
	for _, c := range all.List {
		numbers = append(numbers, uint64(c.State), c.Since, numberOf(c.AfterLoss))
		numbers = append(numbers, uint64(len(c.Field)), uint64(len(c.Waiting)))
		numbers = appendText(numbers, c.Field)
		for _, s := range c.Waiting {
			numbers = append(numbers, uint64(s))
		}
	}

	return numbers
}

// readConstraints reads the length of the constraints' section, and then what constraintNumbers has encoded.
func readConstraints(snapshot *reader) (all shard.Constraints, err error) {
	malformed := fmt.Errorf("%w: the encoded constraints are malformed", ErrState)
	r := &reader{rest: take(snapshot, next(snapshot))}

	all.Revision = next(r)
	for len(r.rest) > 0 {
		state := next(r)
		if state < uint64(shard.Checking) || state > uint64(shard.Dropping) {
			return all, malformed
		}

		c := shard.Constraint{State: shard.ConstraintState(state), Since: next(r), AfterLoss: next(r) == 1}
		fieldLen, waitingLen := next(r), next(r)
		c.Field = textOf(take(r, fieldLen))
		for _, s := range take(r, waitingLen) {
			c.Waiting = append(c.Waiting, int(s))
		}
		all.List = append(all.List, c)
	}
	if r.short {
		return all, malformed
	}

	return all, nil
}
