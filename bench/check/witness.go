package check

import (
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/anishathalye/porcupine"

	"tandem/bench/workload"
)

// version parses a Tandem ETag, "epoch-lsn" with an optional cluster suffix, into a pair that sorts in write order. An
// ETag that does not parse sorts last.
func version(tag string) [2]uint64 {
	epochText, lsnText, found := strings.Cut(strings.Trim(tag, `"`), "-")
	if !found {
		lsnText = epochText
		epochText = "0"
	}
	lsnText, _, _ = strings.Cut(lsnText, "-")

	epoch, epochErr := strconv.ParseUint(epochText, 10, 64)
	lsn, lsnErr := strconv.ParseUint(lsnText, 10, 64)
	if epochErr != nil || lsnErr != nil {
		return [2]uint64{math.MaxUint64, math.MaxUint64}
	}

	return [2]uint64{epoch, lsn}
}

// versionOrder returns the indexes of the successful operations whose response has an ETag, oldest version first. A
// write comes before the reads of its version.
func versionOrder(history []porcupine.Operation, versions [][2]uint64) []int {
	var order []int
	for i, o := range history {
		if out := o.Output.(output); out.Tag != "" && out.Status != http.StatusPreconditionFailed {
			order = append(order, i)
		}
	}

	slices.SortStableFunc(order, func(a, b int) int {
		byVersion := slices.Compare(versions[a][:], versions[b][:])
		kind := history[a].Input.(input).Kind

		switch {
		case byVersion != 0 || kind == history[b].Input.(input).Kind:
			return byVersion
		case kind == workload.OpGet:
			return 1
		}
		return -1
	})

	return order
}

// The priorities of the operations that findWitness could place next, in ascending order. It picks the highest.
const (
	priorityNone        = iota
	priorityUnversioned // a legal write that has no ETag to determine its position
	priorityObserved    // a write without a response whose value appears in the user's next version
	priorityNextVersion // the operation with the oldest remaining ETag
	priorityReadOnly    // an operation that changes nothing, and so is always safe to place first
)

// findWitness greedily tries to build one linearization of a history, guided by the order of the ETags (see
// versionOrder). The history must be sorted by call time. A result of true proves that the history is linearizable;
// false is inconclusive. Unlike an exhaustive search, findWitness stays fast when many requests for one user overlap.
func findWitness(history []porcupine.Operation, order []int, state UserState) bool {
	placed := make([]bool, len(history))
	first := 0 // index of the first operation that is not yet in the linearization

	for range history {
		for first < len(history) && placed[first] {
			first++
		}
		for len(order) > 0 && placed[order[0]] {
			order = order[1:]
		}

		next := -1
		var nextUser workload.User
		if len(order) > 0 {
			next = order[0]
			nextUser = history[next].Output.(output).User
		}

		// An operation can come next only if it was called before every other remaining operation returned.
		best := -1
		bestPriority := priorityNone
		earliestReturn := int64(Never)
		for i := first; i < len(history) && history[i].Call <= earliestReturn; i++ {
			if placed[i] {
				continue
			}
			earliestReturn = min(earliestReturn, history[i].Return)

			in := history[i].Input.(input)
			out := history[i].Output.(output)
			legal, _ := stepUser(state, in, out) // meaningless without a response

			priority := priorityNone
			switch {
			case out.Status == noResponse && hasValueOf(nextUser, in.User):
				priority = priorityObserved
			case out.Status == noResponse || !legal:
			case state.Known && (in.Kind == workload.OpGet || out.Status >= http.StatusMultipleChoices):
				priority = priorityReadOnly
			case i == next:
				priority = priorityNextVersion
			case next < 0 || in.Kind == workload.OpDelete:
				priority = priorityUnversioned
			}

			if priority > bestPriority {
				best = i
				bestPriority = priority
			}
		}
		if best < 0 {
			return false
		}

		in, out := history[best].Input.(input), history[best].Output.(output)
		if out.Status == noResponse {
			state = applyUnacknowledged(state, in)
		} else {
			_, state = stepUser(state, in, out)
		}
		placed[best] = true
	}

	return true
}

// hasValueOf reports whether a user contains the unique value that a write set: the written name or, if the write set
// no name, the written email or attribute.
func hasValueOf(u, written workload.User) bool {
	if written.Name != "" {
		return u.Name == written.Name
	}
	return written.Email != "" && u.Email == written.Email || workload.ShowsPatch(u, written)
}
