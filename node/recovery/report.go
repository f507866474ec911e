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

	fmt.Fprintln(table, "node\tstore")
	for node, f := range p.Stores {
		switch slot := shard.SlotAt(p.Topology.Slots, node); {
		case p.Topology.Revision > 0 && slot.Status == shard.SlotEmpty:
		case f.Dir == "" && slot.Status == shard.SlotLeaving:
			fmt.Fprintf(table, "%s\tnone: it is leaving, and need not be started\n", names[node])
		case f.Dir == "" && p.Topology.Revision > 0:
			fmt.Fprintf(table, "%s\tnone: start it with an empty directory and --join\n", names[node])
		case f.Dir == "":
			fmt.Fprintf(table, "%s\tnone: start it with an empty directory\n", names[node])
		case f.Name != f.Dir:
			fmt.Fprintf(table, "%s\t%s, which is moved back to %s\n", names[node], f.Name, f.Dir)
		default:
			fmt.Fprintf(table, "%s\t%s\n", names[node], f.Name)
		}
	}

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

	for _, f := range p.Unused {
		switch {
		case f.Unusable != "":
			notes = append(notes, fmt.Sprintf("%s is kept but not used: %s", f.Name, f.Unusable))
		case f.Name == f.Dir:
			notes = append(notes, fmt.Sprintf("the current store in %s has nothing newer than the chosen store, "+
				"and is set aside", f.Dir))
		default:
			notes = append(notes, f.Name+" has nothing newer than the chosen store, and stays where it is")
		}
	}
	if note := operationNote(p); note != "" {
		notes = append(notes, note)
	}
	if len(p.Known) == 0 {
		notes = append(notes, "no store has a readable Raft state: the cluster gets a new incarnation (its unique id), "+
			"so all ETags change")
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
		if slot.Status == shard.SlotLeaving && p.Stores[node].Dir != "" {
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
		if f.Dir == "" {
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

	var note string
	switch {
	case hasLater && later.Outside:
		at := later.Replicas[s].At
		note = fmt.Sprintf("loses the writes up to position %d-%d, which only %s has", at.Epoch, at.LSN, later.Name)
	case hasLater && source == shard.FromNothing && later.Replicas[s].Learner:
		note = fmt.Sprintf("has only a partial copy from an unfinished move, in %s; with --allow-loss it "+
			"starts empty", later.Name)
	case p.Winners[s].Node < 0 && p.Stores[leader].Dir != "":
		note = "has no copy; with --allow-loss it starts empty"
	case p.Winners[s].Node < 0:
		// No store has the shard, and a new, empty store may lead it only after accept-loss (rule R13).
		note = "has no copy; with --allow-loss it starts empty once you run `tandem accept-loss`"
	case source == shard.FromNothing:
		note = "has no copy; with --allow-loss it starts empty"
	case source == shard.FromCorrupt:
		note = fmt.Sprintf("has no complete copy; with --allow-loss it is not served until you accept the loss as "+
			"`tandem status` advises, usually with `tandem-node accept-loss --data %s`",
			shell.Word(p.Stores[leader].Dir))
	case hasLater:
		at := later.Replicas[s].At
		note = fmt.Sprintf("loses the writes up to position %d-%d, which only the corrupt copy has", at.Epoch, at.LSN)
	case !completed && !won.InSync && !won.Learner && (!held || lost.Defect != "" || lost.At.LSN == 0) && won.At.LSN > 0:
		note = "has only a copy that was not in sync, so it may lack writes that were acknowledged before that " +
			"copy was taken"
	case held && lost.Defect == "" && lost.At == won.At && lost.Users != won.Users:
		note = "has copies with different users at the same position; check the replicas after the start"
	default:
		return notes
	}

	return append(notes, fmt.Sprintf("shard %d %s", s, note))
}
