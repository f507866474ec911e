package spare

import (
	"cmp"
	"slices"

	"tandem/shard"
)

// Revive is the remedy for a shard whose best copy is in a store that must first become a member again.
const Revive shard.Remedy = "revive"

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

// Choose returns the choice for each shard.
func Choose(c *Survey) []Choice {
	choices := make([]Choice, len(c.Views))
	for s := range choices {
		choices[s] = findBest(c, s)
	}

	// A store returns for all shards at once, so whether it can depends on the best copies of the others.
	for s := range choices {
		choice := &choices[s]
		best := choice.Best
		if best == nil {
			continue
		}

		st := standingOf(c, best)
		member := NextMember(c, best.Member)

		var temporary bool
		switch {
		case best.LeftOut:
			choice.Obstacle = "a recovery has left it out"
		case !st.hasPlace, member == 0:
			choice.Obstacle = "it has no place in the cluster"
		case memberRuns(c, best.Node) && (st.earlier || !hasMajorityWithout(c, best.Node)):
			choice.Obstacle = "the majority needs the node's current store"
		default:
			choice.Obstacle, temporary = obstacle(c, choices, best, st)
		}
		if choice.Obstacle != "" {
			continue // the remedy stays that for the members' copies
		}

		// If the node's member leads any shard alone, the store needs the permission to displace it. One that was revived
		// without that permission cannot join, and must be revived again.
		displaces := !st.earlier && shard.UnderReplicated(c.Views, best.Node) > 0
		if displaces {
			member = st.displacing
		}
		isJoining := best.Running && !slices.Contains(c.Replaced, best.Member)
		joinsByItself := isJoining && (!displaces || best.Member == member)
		if temporary || joinsByItself {
			choice.Remedy = shard.Await
			choice.Keep = shard.NoNode
			continue
		}

		v := c.Views[s]
		choice.Remedy = Revive
		choice.Keep = best.Node
		choice.Member = member
		choice.PromoteFirst = st.earlier && shard.HasRole(v, best.Node)
		choice.Displaces = displaces && v.Leader == best.Node && !v.InSync
	}

	return choices
}

// findBest returns the loss of shard s, with the former store that has a better copy than the members, if any.
func findBest(c *Survey, s int) Choice {
	choice := Choice{Loss: c.Losses[s]}
	leader, backup := c.Copies[s][c.Views[s].Leader], c.Copies[s][c.Views[s].Backup]
	measuring := leader.Health == shard.CopyUnmeasured || backup.Health == shard.CopyUnmeasured
	if choice.Remedy == shard.NoLoss || measuring {
		return choice
	}

	var best shard.KnownCopy
	if choice.Keep != shard.NoNode {
		best = c.Copies[s][choice.Keep]
	}

	for i, store := range c.Stores {
		other := store.Copies[s]
		if other.Health == shard.CopyUnmeasured { // it may turn out to be the best
			return Choice{Loss: shard.Loss{Remedy: shard.Await, Keep: shard.NoNode, Absent: choice.Absent}}
		}
		if other.Health == shard.CopyUnknown {
			choice.Absent = append(slices.Clip(choice.Absent), store.Node)
		}

		// The order of rule R75: of two intact copies, the later one wins. A partial copy beats an intact one only if it
		// is no older and has more users, or as many at a later position. Otherwise the users decide.
		byPosition := shard.ComparePositions(other.At, best.At)
		byUsers := cmp.Or(cmp.Compare(other.Users, best.Users), byPosition)
		otherIntact, bestIntact := other.Health == shard.CopyIntact, best.Health == shard.CopyIntact

		var better bool
		switch {
		case otherIntact && bestIntact:
			better = byPosition > 0
		case otherIntact:
			better = byPosition > 0 || byUsers >= 0
		case bestIntact && other.Health != shard.CopyUnknown:
			better = byPosition >= 0 && byUsers > 0
		default:
			better = byUsers > 0
		}

		if better && other.At.LSN > 0 && other.Health != shard.CopyDiscarded {
			best = other
			choice.Best = &c.Stores[i]
		}
	}

	return choice
}
