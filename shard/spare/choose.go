package spare

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/internal/capability"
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
	Version           uint64 // the cluster's active protocol version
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

	// Displaces means that the node's member is lost and leads the shard alone. Best takes over that leadership when it
	// returns, so its return accepts the loss, in all shards for which this is set.
	Displaces bool

	Member uint64 // with Revive: the id under which Best returns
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

		node := best.Node
		nodeLeft := node >= len(c.Members) || c.Members[node] == 0
		earlier := !nodeLeft && shard.StoreOf(best.Member) == shard.StoreOf(c.Members[node])

		displacing := best.Member | shard.MemberOf(0, shard.Displaces) // that generation has all bits set
		memberLost := !nodeLeft && !earlier && c.Copies[0][node].Health == shard.CopyLost
		mayDisplace := memberLost && c.Version >= capability.RevivedStores && !slices.Contains(c.Replaced, displacing)

		var temporary bool
		switch {
		case best.LeftOut:
			choice.Obstacle = "a recovery has left it out"
		case nodeLeft, shard.NodeOf(best.Member) != node, NextMember(c, best.Member) == 0:
			choice.Obstacle = "it has no place in the cluster"
		case runs(c.Copies[0][node]) && (earlier || !hasMajorityWithout(c, node)):
			choice.Obstacle = "the majority needs the node's current store"
		default:
			choice.Obstacle, temporary = obstacle(c, choices, best, earlier, mayDisplace)
		}
		if choice.Obstacle != "" {
			continue
		}

		// A store that was revived without the permission to displace cannot join once its member leads alone.
		member := NextMember(c, best.Member)
		displaces := !earlier && shard.UnderReplicated(c.Views, node) > 0
		if displaces {
			member = displacing
		}
		isJoining := best.Running && !slices.Contains(c.Replaced, best.Member)
		joinsByItself := isJoining && (!displaces || best.Member == member)

		if temporary || joinsByItself {
			choice.Remedy = shard.Await
			choice.Keep = shard.NoNode
		} else {
			choice.Remedy = Revive
			choice.Keep = node
			choice.Member = member
			choice.PromoteFirst = earlier && shard.HasRole(c.Views[s], node)
			choice.Displaces = displaces && c.Views[s].Leader == node && !c.Views[s].InSync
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
			best = other
			choice.Best = &c.Stores[i]
		}
	}

	return choice
}

// obstacle says which shard keeps a store from taking the place of its node's member, or returns "". In that case,
// temporary means that a takeover or the acceptance of another shard's loss has to come first. earlier means that the
// store is an earlier state of that member, and mayDisplace that it may take over what that one leads alone.
func obstacle(c *Survey, choices []Choice, store *Store, earlier, mayDisplace bool) (why string, temporary bool) {
	node := store.Node
	stopsMember := runs(c.Copies[0][node]) // the node's current store would have to stop

	for s, v := range c.Views {
		loss := c.Losses[s]
		lost := loss.Remedy != shard.NoLoss
		chosen := choices[s].Best == store

		// The shard must be able to do without the copy in the node's current store.
		var needed bool
		if lost {
			needed = !chosen && loss.Keep == node && c.Copies[s][node].At.LSN > 0
		} else {
			takesPart := shard.HasRole(v, node) || shard.IsWitness(v, node)
			leaderHasAll := v.Leader != node && c.Copies[s][v.Leader].Health == shard.CopyIntact
			backupHasAll := v.Backup != node && v.InSync && c.Copies[s][v.Backup].Health == shard.CopyIntact
			needed = takesPart && !leaderHasAll && !backupHasAll
		}
		if stopsMember && needed {
			return fmt.Sprintf("shard %d needs the node's current store", s), false
		}

		if earlier && chosen && shard.HasRole(v, node) {
			continue // Choice.PromoteFirst takes the node's role away before the store returns
		}
		if chosen && mayDisplace {
			continue
		}

		// Otherwise a store cannot replace a lone leader (rule R13), and an earlier state would pass for a complete copy.
		leadsAlone := v.Leader == node && !v.InSync
		inSyncReplica := v.InSync && shard.HasRole(v, node)
		trusted := shard.IsWitness(v, node) || (lost && inSyncReplica)
		blocks := leadsAlone || (earlier && trusted)
		if !blocks {
			continue
		}

		awaitsTakeover := leadsAlone && !lost
		awaitsAcceptance := loss.Remedy == shard.Promote && choices[s].Best == nil
		if !awaitsTakeover && !awaitsAcceptance {
			return fmt.Sprintf("shard %d depends on a later store of the node", s), false
		}
		temporary = true
	}

	return "", temporary
}

// hasMajorityWithout reports whether the members that run on other nodes are a majority.
func hasMajorityWithout(c *Survey, node int) bool {
	var running, missing int
	for other, member := range c.Members {
		if other != node && runs(c.Copies[0][other]) {
			running++
		} else if member != 0 {
			missing++
		}
	}

	return running > missing
}

// runs reports whether a copy was reported by a member.
func runs(c shard.KnownCopy) bool {
	return c.Health != "" && c.Health != shard.CopyLost && c.Health != shard.CopyUnreachable
}
