package uniques

import (
	"slices"

	"tandem/cli/backup"
)

// waiter is a user whose undo needs a unique value that another user had.
type waiter struct {
	backup.Pair
	wanted []Value // all of its values in the backup
}

// Step is a write that brings a waiter closer to the backup.
type Step struct {
	backup.Pair
	Interim bool     // the write only frees the user's values, and a later step completes it
	after   []string // the users whose earlier steps must be finished first
}

// Blocked is why a waiter cannot be undone.
type Blocked struct {
	ID string
	Value
	Others []string // the users that have the value and keep it, or that get it instead
}

// Plan says how an undo finishes the users that wait for unique values.
type Plan struct {
	Steps   []Step
	Blocked []Blocked
}

// PlanSwaps returns the plan for some users, given the holders of the values that they have in the backup. No other
// user will change.
func PlanSwaps(fields []string, pairs []backup.Pair, held Holders) (plan Plan) {
	waiters := make([]waiter, len(pairs))
	for i, pair := range pairs {
		waiters[i] = waiter{pair, Values(fields, pair.JSON)}
	}

	blocked := findBlocked(waiters, held)
	var ready []waiter
	for _, w := range waiters {
		if why, isBlocked := blocked[w.ID]; isBlocked {
			plan.Blocked = append(plan.Blocked, why)
		} else {
			ready = append(ready, w)
		}
	}
	plan.Steps = orderSwaps(ready, held)

	return plan
}

// claim is a value that a waiter wants.
type claim struct {
	ID string
	Value
}

// findBlocked returns the waiters that can never get all their values, by id. A value is out of reach if its holder is
// no waiter, has it in the backup too, or is blocked itself. Of several waiters that want a free value, the first gets
// it.
func findBlocked(waiters []waiter, held Holders) map[string]Blocked {
	wanted := make(map[string][]Value, len(waiters))
	for _, w := range waiters {
		wanted[w.ID] = w.wanted
	}

	blocked := map[string]Blocked{}
	var queue []string
	block := func(c claim, others ...string) {
		if _, isKnown := blocked[c.ID]; !isKnown {
			blocked[c.ID] = Blocked{c.ID, c.Value, others}
			queue = append(queue, c.ID)
		}
	}

	dependents := map[string][]claim{} // by holder
	winners := map[string]string{}     // by value
	for _, w := range waiters {
		gained := gainedValues(w, held)
		for _, v := range gained {
			for _, holder := range held[v.Key] {
				theirs, isWaiter := wanted[holder]
				if !isWaiter || includes(theirs, v) {
					block(claim{w.ID, v}, held[v.Key]...)
				}
				dependents[holder] = append(dependents[holder], claim{w.ID, v})
			}
			if winner, isWon := winners[v.Key]; isWon {
				block(claim{w.ID, v}, winner)
			}
		}

		if _, isBlocked := blocked[w.ID]; !isBlocked {
			for _, v := range gained {
				winners[v.Key] = w.ID
			}
		}
	}

	for ; len(queue) > 0; queue = queue[1:] {
		for _, c := range dependents[queue[0]] {
			block(c, queue[0])
		}
	}

	return blocked
}

// gainedValues returns the values that a waiter wants and does not have.
func gainedValues(w waiter, held Holders) []Value {
	return slices.DeleteFunc(slices.Clone(w.wanted), func(v Value) bool {
		return slices.Contains(held[v.Key], w.ID)
	})
}

// orderSwaps returns the writes for waiters of which none is blocked. Each comes after those that free its values. To
// break a cycle, one of its users is first written without the values that others have.
func orderSwaps(waiters []waiter, held Holders) (steps []Step) {
	type node struct {
		waiter
		visited, freed bool
		after          []string // the holders of the values that it gains
		next           int      // how many of those the search has passed
	}

	nodes := make(map[string]*node, len(waiters))
	for _, w := range waiters {
		n := &node{waiter: w}
		for _, v := range gainedValues(w, held) {
			n.after = append(n.after, held[v.Key]...)
		}
		nodes[w.ID] = n
	}

	// A depth-first search with its own stack, because a chain can be as long as the cluster has users.
	for _, w := range waiters {
		if nodes[w.ID].visited {
			continue
		}

		for path := []*node{nodes[w.ID]}; len(path) > 0; {
			n := path[len(path)-1]
			n.visited = true
			if n.next == len(n.after) {
				steps = append(steps, Step{Pair: n.Pair, after: append(n.after, n.ID)})
				n.freed, path = true, path[:len(path)-1]
				continue
			}

			holder := nodes[n.after[n.next]]
			n.next++
			if !holder.visited {
				path = append(path, holder)
			} else if !holder.freed { // it is on the path
				interim := interimPair(holder.waiter, held)
				steps = append(steps, Step{Pair: interim, Interim: true})
				holder.freed, holder.Seen = true, seenAfter(interim)
			}
		}
	}

	return steps
}

// interimPair returns the write that gives a waiter all that it has in the backup, except what others still have.
func interimPair(w waiter, held Holders) backup.Pair {
	for _, v := range w.wanted {
		if ids := held[v.Key]; len(ids) > 0 && !slices.Contains(ids, w.ID) {
			w.JSON = Without(w.JSON, v)
		}
	}

	return w.Pair
}

// seenAfter returns the fingerprint that an existing user has after a write.
func seenAfter(pair backup.Pair) backup.Fingerprint {
	seen := pair.Fingerprint()
	if pair.Created == backup.Unrecorded {
		seen.Created = pair.Seen.Created
	}

	return seen
}

// Rounds divides consecutive steps into batches, so that no step is in the same batch as one that it must follow.
func Rounds(steps []Step) (rounds [][]Step) {
	freeFrom := map[string]int{} // by user, the round after its last step so far

	for _, step := range steps {
		round := 0
		for _, id := range step.after {
			round = max(round, freeFrom[id])
		}
		if round == len(rounds) {
			rounds = append(rounds, nil)
		}
		rounds[round] = append(rounds[round], step)
		freeFrom[step.ID] = round + 1
	}

	return rounds
}
