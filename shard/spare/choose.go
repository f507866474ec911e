package spare

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/shard"
)

// Revive is the remedy for a shard whose best copy is in a store that must first become a member again.
const Revive shard.Remedy = "revive"

// Store is a store that is not a member.
type Store struct {
	Node    int // beyond Survey.Members if the node has left the cluster
	Path    string
	Member  uint64 // its last member id
	Running bool   // the node's process runs on it; otherwise it is set aside
	LeftOut bool   // it predates a recovery (rule R99)

	Copies []shard.KnownCopy // by shard
}

// Survey is what the nodes have of all shards.
type Survey struct {
	Members, Replaced []uint64
	Views             []shard.View
	Copies            [][]shard.KnownCopy // of the members, by shard and node
	Losses            []shard.Loss        // by shard: what shard.JudgeLoss makes of Copies
	Stores            []Store
}

// Choice is a shard.Loss that takes the spare stores into account.
type Choice struct {
	shard.Loss

	Best *Store // it has a better copy than any member; nil if there is none

	// Obstacle says why Best cannot return. The remedy is then for the members' copies, and gives that one up.
	Obstacle string

	// PromoteFirst means that Best is an earlier state of its node's member, and would inherit that one's place in the
	// view. So the loss must be accepted before it returns, in all shards for which this is set.
	PromoteFirst bool
}

// IsMember reports whether a running store speaks for the member of a node, if only in a generation yet to join.
func IsMember(c *Survey, node int, id uint64) bool {
	return node < len(c.Members) && shard.StoreOf(id) == shard.StoreOf(c.Members[node]) && !slices.Contains(c.Replaced, id)
}

// NextMember returns the id with which a store returns, or 0 if it never was a member or has no generation left. An old
// copy of a store does not know which generations were used since.
func NextMember(c *Survey, id uint64) uint64 {
	var last uint8
	known := false
	for i, other := range slices.Concat([]uint64{id}, c.Members, c.Replaced) {
		if shard.StoreOf(other) == shard.StoreOf(id) {
			known = i > 0
			last = max(last, shard.GenerationOf(other)%shard.Displaces)
		}
	}

	next, ok := shard.NextGeneration(last, 0)
	if !ok || !known {
		return 0
	}

	return shard.MemberOf(id-shard.MemberOf(0, shard.GenerationOf(id)), next)
}

// Choose returns the choice for each shard.
func Choose(c *Survey) []Choice {
	choices := make([]Choice, len(c.Views))
	for s := range choices {
		choices[s] = compare(c, s)
	}

	for s := range choices {
		choice, best := &choices[s], choices[s].Best
		if best == nil {
			continue
		}

		var heir, passes bool
		switch gone := best.Node >= len(c.Members) || c.Members[best.Node] == 0; {
		case best.LeftOut:
			choice.Obstacle = "a recovery has left it out"
		case gone, shard.NodeOf(best.Member) != best.Node, NextMember(c, best.Member) == 0:
			choice.Obstacle = "it has no place in the cluster"
		default:
			heir = shard.StoreOf(best.Member) == shard.StoreOf(c.Members[best.Node])
			choice.Obstacle, passes = obstacle(c, choices, best, heir)
		}

		switch joins := best.Running && !slices.Contains(c.Replaced, best.Member); {
		case choice.Obstacle != "":
			continue
		case passes, joins:
			choice.Remedy, choice.Keep = shard.Await, shard.NoNode
		default:
			choice.Remedy, choice.Keep = Revive, best.Node
			choice.PromoteFirst = heir && shard.HasRole(c.Views[s], best.Node)
		}
	}

	return choices
}

// compare finds the best copy of shard s, by the order of rule R75.
func compare(c *Survey, s int) Choice {
	choice := Choice{Loss: c.Losses[s]}
	leader, backup := c.Copies[s][c.Views[s].Leader], c.Copies[s][c.Views[s].Backup]
	if choice.Remedy == shard.NoLoss || leader.Health == shard.CopyUnmeasured || backup.Health == shard.CopyUnmeasured {
		return choice
	}

	var best shard.KnownCopy
	if choice.Keep != shard.NoNode {
		best = c.Copies[s][choice.Keep]
	}

	for i, store := range c.Stores {
		other := store.Copies[s]
		later := cmp.Or(cmp.Compare(other.At.Epoch, best.At.Epoch), cmp.Compare(other.At.LSN, best.At.LSN))
		fuller := cmp.Or(cmp.Compare(other.Users, best.Users), later)

		better := fuller > 0
		switch intact := other.Health == shard.CopyIntact; {
		case other.Health == shard.CopyUnmeasured:
			return Choice{Loss: shard.Loss{Remedy: shard.Await, Keep: shard.NoNode, Absent: choice.Absent}}
		case other.Health == shard.CopyUnknown:
			choice.Absent = append(slices.Clip(choice.Absent), store.Node)
		case intact && best.Health == shard.CopyIntact:
			better = later > 0
		case intact:
			better = later > 0 || fuller >= 0
		case best.Health == shard.CopyIntact:
			better = later >= 0 && fuller > 0
		}
		if better && other.At.LSN > 0 && other.Health != shard.CopyDiscarded {
			best, choice.Best = other, &c.Stores[i]
		}
	}

	return choice
}

// obstacle says why a store must not take the place of its node's member. If only a takeover or the acceptance of
// another shard's loss has to come first, it sets passes instead. An heir is an earlier state of that member.
func obstacle(c *Survey, choices []Choice, store *Store, heir bool) (why string, passes bool) {
	node := store.Node

	majority := 0
	for other, member := range c.Members {
		if other != node && runs(c.Copies[0][other]) {
			majority++
		} else if member != 0 {
			majority--
		}
	}
	displaces := runs(c.Copies[0][node])
	if displaces && (majority <= 0 || heir) {
		return "the majority needs the node's current store", false
	}

	for s, v := range c.Views {
		loss, chosen := c.Losses[s], choices[s].Best == store
		lost := loss.Remedy != shard.NoLoss
		byLeader := v.Leader != node && c.Copies[s][v.Leader].Health == shard.CopyIntact
		byBackup := v.Backup != node && v.InSync && c.Copies[s][v.Backup].Health == shard.CopyIntact

		needed := (shard.HasRole(v, node) || shard.IsWitness(v, node)) && !byLeader && !byBackup
		if lost {
			needed = !chosen && loss.Keep == node && c.Copies[s][node].At.LSN > 0
		}

		// A store cannot replace a lone leader (rule R13), and an heir would pass for a complete copy.
		leadsAlone := v.Leader == node && !v.InSync
		trusted := shard.IsWitness(v, node) || (lost && v.InSync && shard.HasRole(v, node))
		blocks := leadsAlone || (heir && trusted)
		resolves := (leadsAlone && !lost) || (loss.Remedy == shard.Promote && choices[s].Best == nil)

		switch {
		case displaces && needed:
			return fmt.Sprintf("shard %d needs the node's current store", s), false
		case !blocks, heir && chosen && shard.HasRole(v, node):
			continue
		case !resolves:
			return fmt.Sprintf("shard %d depends on a later store of the node", s), false
		}
		passes = true
	}

	return "", passes
}

// runs reports whether a copy was reported by a member.
func runs(c shard.KnownCopy) bool {
	return c.Health != "" && c.Health != shard.CopyLost && c.Health != shard.CopyUnreachable
}
