package recovery

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"tandem/internal/shell"
	"tandem/shard"
)

// Report prints a plan: the store chosen for each node, and the replica chosen for each shard.
func Report(out io.Writer, p Plan) error {
	names := nodeNames(p)
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)

	writeStores(table, p, names)

	var notes []string
	var users uint64
	fmt.Fprintln(table, "\nshard\twinner\tposition\tusers\tother\tposition\tusers")
	for s, winner := range p.Winners {
		pair := shard.RecoveredPair(p.Pairs[s], winner)
		leader, other := pair[0], pair[1]

		name := names[leader]
		if winner.Source == shard.FromNothing {
			name = "none"
		}
		if winner.Source == shard.FromComplete {
			users += p.Stores[leader].Replicas[s].Users
		}

		fmt.Fprintf(table, "%d\t%s\t%s\t%s\t%s\n", s, name, describe(p.Stores[leader], s), names[other],
			describe(p.Stores[other], s))
		notes = append(notes, shardNotes(p, s, leader, other)...)
		notes = append(notes, suffixNotes(p, s)...)
	}

	notes = append(notes, unusedNotes(p)...)
	if note := operationNote(p); note != "" {
		notes = append(notes, note)
	}
	if len(p.Known) == 0 {
		notes = append(notes, "no store has a readable Raft state: the cluster gets a new incarnation (its unique id), "+
			"so all ETags change, and gateways and direct clients must be restarted")
	}

	fmt.Fprintln(table)
	for _, note := range notes {
		fmt.Fprintln(table, note)
	}
	complete := len(p.Winners) - len(Incomplete(p))
	fmt.Fprintf(table, "%s in %s of %d\n", shard.Quantity(users, "user"), shard.Quantity(complete, "complete shard"),
		len(p.Winners))

	return table.Flush()
}

// writeStores writes the table of the store that each node gets.
func writeStores(table io.Writer, p Plan, names []string) {
	fmt.Fprintln(table, "node\tstore")
	for node, f := range p.Stores {
		switch slot := shard.SlotAt(p.Topology.Slots, node); {
		case p.Topology.Revision > 0 && slot.Status == shard.SlotEmpty:
			// No node has this number.
		case isMissing(f) && slot.Status == shard.SlotLeaving:
			fmt.Fprintf(table, "%s\tnone: it is leaving, and need not be started\n", names[node])
		case isMissing(f) && p.Topology.Revision > 0:
			fmt.Fprintf(table, "%s\tnone: start it with an empty directory and --join\n", names[node])
		case isMissing(f):
			fmt.Fprintf(table, "%s\tnone: start it with an empty directory\n", names[node])
		case !isCurrent(f):
			fmt.Fprintf(table, "%s\t%s, which is moved back to %s\n", names[node], f.Name, f.Dir)
		default:
			fmt.Fprintf(table, "%s\t%s\n", names[node], f.Name)
		}
	}
}

// unusedNotes returns the report's lines about the stores that were not chosen.
func unusedNotes(p Plan) (notes []string) {
	for _, f := range p.Unused {
		switch {
		case f.Unusable != "":
			notes = append(notes, fmt.Sprintf("%s is kept but not used: %s", f.Name, f.Unusable))
		case isCurrent(f):
			notes = append(notes, fmt.Sprintf("the current store in %s has nothing newer than the chosen store, "+
				"and is set aside", f.Dir))
		default:
			notes = append(notes, f.Name+" has nothing newer than the chosen store, and stays where it is")
		}
	}

	return notes
}

// operationNote returns the report's line about the operation (adding, draining or replacing a node) that will run once
// the recovered cluster has started. It returns "" if none will.
func operationNote(p Plan) string {
	if p.Topology.Revision == 0 {
		return ""
	}

	views := make([]shard.View, len(p.Winners))
	for s, winner := range p.Winners {
		pair := shard.RecoveredPair(p.Pairs[s], winner)
		views[s] = shard.View{Leader: pair[0], Backup: pair[1]}
	}

	t := shard.RecoveredTopology(p.Topology, views, p.Epoch)
	if t.Operation.Kind == shard.NoOperation {
		return ""
	}

	name := shard.OperationNames[t.Operation.Kind]
	if t.Operation.Healing {
		name = "healing"
	}
	note := fmt.Sprintf("the operation %q runs once the cluster has started; replicas left to move: %d",
		name, len(shard.Moves(&t, views)))
	for node, slot := range t.Slots {
		if slot.Status == shard.SlotLeaving && !isMissing(p.Stores[node]) {
			note += fmt.Sprintf("; start %s too, and stop it once it has left", slot.Name)
		}
	}

	return note
}

// nodeNames returns the node names by number. If the nodes have never changed, the names come from the stores'
// identities. An identity normally lists all names, but that of a migrated store does not until the store is next
// started.
func nodeNames(p Plan) []string {
	var names []string
	for _, slot := range p.Topology.Slots {
		names = append(names, slot.Name)
	}

	for _, f := range p.Stores {
		if isMissing(f) {
			continue
		}
		if names == nil {
			names = make([]string, p.Layout.Nodes)
			copy(names, strings.Split(f.Identity.Ring, ","))
		}
		names[f.Node] = f.Identity.Node
	}

	return names
}

// describe returns the report's "position" and "users" cells for a store's replica of shard s.
func describe(f Found, s int) string {
	r, held := f.Replicas[s]
	switch {
	case !held:
		return "missing\t-"
	case r.Defect != "":
		return "corrupt\t-"
	case r.At.LSN == 0:
		return "empty\t0"
	}

	return fmt.Sprintf("%d-%d\t%d", r.At.Epoch, r.At.LSN, r.Users)
}

// shardNotes returns what an operator should know about a shard before agreeing to the plan.
func shardNotes(p Plan, s, leader, other int) []string {
	var notes []string
	for _, f := range p.Stores {
		if f.Replicas[s].Defect != "" {
			notes = append(notes, fmt.Sprintf("shard %d is corrupt in %s: %s", s, f.Name, f.Replicas[s].Defect))
		}
	}

	won := p.Stores[leader].Replicas[s]
	lost, held := p.Stores[other].Replicas[s]
	source := p.Winners[s].Source
	later, hasLater := laterCopy(p, s)
	_, completed := p.Completions[s]

	noWinner := p.Winners[s].Node < 0
	mayBeBehind := !won.InSync && !won.Learner && won.At.LSN > 0
	otherIsIntact := held && lost.Defect == ""
	otherHasWrites := otherIsIntact && lost.At.LSN > 0

	// Only the first note that applies is given, so certain losses come before doubts.
	var note string
	switch {
	case hasLater && later.Outside:
		at := later.Replicas[s].At
		note = fmt.Sprintf("loses the writes up to position %d-%d, which only %s has", at.Epoch, at.LSN, later.Name)
	case hasLater && source == shard.FromNothing && later.Replicas[s].Learner:
		note = fmt.Sprintf("has only a partial copy from an unfinished move, in %s; with --allow-loss it "+
			"starts empty", later.Name)
	case noWinner && isMissing(p.Stores[leader]):
		// No store has the shard, and a new, empty store may lead it only after accept-loss (rule R13).
		note = "has no copy; with --allow-loss it starts empty once you run `tandem accept-loss`"
	case noWinner, source == shard.FromNothing:
		note = "has no copy; with --allow-loss it starts empty"
	case source == shard.FromCorrupt:
		note = fmt.Sprintf("has no complete copy; with --allow-loss it is not served until you accept the loss as "+
			"`tandem status` advises, usually with `tandem-node accept-loss --data %s`",
			shell.Word(p.Stores[leader].Dir))
	case hasLater:
		at := later.Replicas[s].At
		note = fmt.Sprintf("loses the writes up to position %d-%d, which only the corrupt copy has", at.Epoch, at.LSN)
	case mayBeBehind && !completed && !otherHasWrites:
		note = "has only a copy that was not in sync, so it may lack writes that were acknowledged before that " +
			"copy was taken"
	case otherIsIntact && lost.At == won.At && lost.Users != won.Users:
		note = "has copies with different users at the same position; check the replicas after the start"
	default:
		return notes
	}

	return append(notes, fmt.Sprintf("shard %d %s", s, note))
}

// suffixNotes returns the report's lines about the witnesses' suffixes of shard s: which are corrupt, which one is
// used, which are not needed, and which one has writes that are lost.
func suffixNotes(p Plan, s int) []string {
	var notes []string
	for _, f := range ownStores(p) {
		if defect := f.Suffixes[s].Defect; defect != "" {
			notes = append(notes, fmt.Sprintf("shard %d: the witness's copy of recent writes in %s is corrupt: %s",
				s, f.Name, defect))
		}
	}

	var won shard.Position
	if winner := p.Winners[s].Node; winner != shard.NoNode {
		won = p.Stores[winner].Replicas[s].At
	}
	if c, completed := p.Completions[s]; completed {
		notes = append(notes, fmt.Sprintf("shard %d gains %s, up to position %d-%d, from the witness's copy "+
			"in %s; the user counts in this report do not include them", s,
			shard.Quantity(c.Suffix.End-won.LSN, "write"), c.Suffix.At.Epoch, c.Suffix.End, c.From.Name))
		won = c.Suffix.At
	}

	needed, surplus := laterSuffixes(p, ownStores(p), s, won)
	for _, f := range surplus {
		at := f.Suffixes[s].At
		notes = append(notes, fmt.Sprintf("shard %d does not use the witness's copy in %s, up to position %d-%d: its "+
			"extra writes were not acknowledged yet when the replicas were copied", s, f.Name, at.Epoch, at.LSN))
	}
	if len(needed) > 0 {
		f := needed[0]
		suffix := f.Suffixes[s]
		from := suffix.Base
		if shard.FitSuffix(&suffix.Suffix, []shard.Position{won}, won.LSN) == shard.LogShorter {
			from = won.LSN
		}

		notes = append(notes, fmt.Sprintf("shard %d loses the writes up to position %d-%d; the witness's copy in %s "+
			"has %d of them, but is corrupt or does not continue the log of a complete copy", s, suffix.At.Epoch,
			suffix.End, f.Name, suffix.End-from))
	}

	return notes
}
