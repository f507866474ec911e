package check

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
	"golang.org/x/sync/errgroup"

	"tandem/bench/target"
	"tandem/bench/workload"
)

// HistoryResult summarizes the linearizability check.
type HistoryResult struct {
	Users      int    `json:"users"`
	Operations int    `json:"operations"`
	Open       int    `json:"open"`            // the number of writes without a response
	Unknown    int    `json:"unknown"`         // the number of histories whose check timed out
	Illegal    int    `json:"illegal"`         // the number of histories that are not linearizable
	First      string `json:"first,omitempty"` // ID of the user with the shortest non-linearizable history
	Page       string `json:"page,omitempty"`  // path of the HTML page that shows the history of First
}

// Never is the return time of an operation without a response.
const Never = math.MaxInt64

// userHistory is the history of one user and the result of checking it.
type userHistory struct {
	ID      string
	History []porcupine.Operation
	Result  porcupine.CheckResult
}

// Histories checks every user's history for linearizability, and writes a visualization of the shortest
// non-linearizable history to pagePath. timeout limits the check of each history; once ctx has ended, the limit is at
// most one second.
func Histories(ctx context.Context, samples []target.Sample, initial UserState, timeout time.Duration,
	pagePath string) HistoryResult {
	var histories []userHistory
	for id, history := range groupByUser(samples) {
		histories = append(histories, userHistory{ID: id, History: history})
	}

	var checkers errgroup.Group
	checkers.SetLimit(runtime.GOMAXPROCS(0))
	for i, h := range histories {
		checkers.Go(func() error {
			limit := timeout
			if ctx.Err() != nil {
				limit = min(limit, time.Second)
			}
			histories[i].Result = checkHistory(h.History, initial, limit)
			return nil
		})
	}
	_ = checkers.Wait() // no checker returns an error

	result := HistoryResult{Users: len(histories)}
	var illegal []userHistory
	for _, h := range histories {
		result.Operations += len(h.History)
		for _, o := range h.History {
			if o.Return == Never {
				result.Open++
			}
		}

		switch h.Result {
		case porcupine.Unknown:
			result.Unknown++
		case porcupine.Illegal:
			illegal = append(illegal, h)
		}
	}
	if len(illegal) == 0 {
		return result
	}

	shortest := slices.MinFunc(illegal, func(a, b userHistory) int {
		byLength := cmp.Compare(len(a.History), len(b.History))
		return cmp.Or(byLength, strings.Compare(a.ID, b.ID))
	})
	result.Illegal = len(illegal)
	result.First = shortest.ID
	if err := visualize(shortest.History, initial, timeout, pagePath); err == nil {
		result.Page = pagePath
	}

	return result
}

// groupByUser converts samples into one history per user ID. An item in a list response counts as a get of that user. A
// listed user is ignored if this run sent no request for it, because it belongs to another client. A write
// that was refused for a unique value has no effect, and is left to Unique.
func groupByUser(samples []target.Sample) map[string][]porcupine.Operation {
	ours := map[string]bool{}
	for _, s := range samples {
		ours[s.Op.User.ID] = true
	}

	histories := map[string][]porcupine.Operation{}
	for _, s := range samples {
		o := porcupine.Operation{Call: int64(s.Sent), Return: int64(s.Done)}

		for _, u := range s.Items {
			if ours[u.ID] {
				o.Input = input{Kind: workload.OpGet, User: workload.User{ID: u.ID}}
				o.Output = output{Status: http.StatusOK, User: u}
				histories[u.ID] = append(histories[u.ID], o)
			}
		}

		kind := s.Op.Kind
		hasNoUser := kind == workload.OpCount || kind == workload.OpList || kind == workload.OpLookup
		if hasNoUser || s.Wrong != "" || s.Taken != "" || s.Failed && kind == workload.OpGet {
			continue
		}

		in := input{Kind: kind, User: s.Op.User, Match: s.Match, Change: s.Op.Change}
		if kind == workload.OpGet || kind == workload.OpDelete {
			in.User = workload.User{ID: s.Op.User.ID}
		}
		o.Input = in

		if s.Failed {
			o.Output = output{Status: noResponse}
			o.Return = Never
		} else {
			o.Output = output{Status: s.Status, User: s.Read, Tag: s.Tag}
		}
		histories[in.User.ID] = append(histories[in.User.ID], o)
	}

	return histories
}

// checkHistory checks one user's history, trying the cheapest ways to find a linearization first.
func checkHistory(history []porcupine.Operation, initial UserState, timeout time.Duration) porcupine.CheckResult {
	model := userModel(initial)
	required, optional := splitOptional(history)

	versions := make([][2]uint64, len(required))
	for i, o := range required {
		versions[i] = version(o.Output.(output).Tag)
	}
	if findWitness(required, versionOrder(required, versions), initial) {
		return porcupine.Ok
	}

	// If the required operations alone are not linearizable, add optional ones (writes without a response) and retry.
	// Try creates and deletes first, because they can explain a response, such as a 404, even if no read returned their
	// value.
	createsAndDeletes := slices.DeleteFunc(slices.Clone(optional), func(o porcupine.Operation) bool {
		return o.Input.(input).Kind == workload.OpUpdate
	})

	result := porcupine.CheckOperationsTimeout(model, required, timeout)
	for _, extra := range [][]porcupine.Operation{createsAndDeletes, optional} {
		if result != porcupine.Ok && len(extra) > 0 {
			result = porcupine.CheckOperationsTimeout(model, slices.Concat(required, extra), timeout)
		}
	}

	return result
}

// splitOptional divides a history into required and optional operations, which shrinks the search without changing its
// result. Operations with a response are required. A write without a response is also required if a read returned its
// unique value; the write must then have taken effect before that read returned. Any other write without a response is
// optional, because it may never have executed. So if the required operations are linearizable, the whole history is.
// The required operations are sorted by call time.
func splitOptional(history []porcupine.Operation) (required, optional []porcupine.Operation) {
	for _, o := range history {
		if o.Return != Never {
			required = append(required, o)
			continue
		}

		in := o.Input.(input)
		for _, read := range history {
			if read.Return >= o.Call && hasValueOf(read.Output.(output).User, in.User) {
				o.Return = min(o.Return, read.Return)
			}
		}

		if o.Return == Never || in.Kind == workload.OpDelete {
			optional = append(optional, o)
		} else {
			required = append(required, o)
		}
	}

	slices.SortFunc(required, byCallTime)
	return required, optional
}

func byCallTime(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) }

// visualize writes an HTML page that shows a history and how much of it can be linearized.
func visualize(history []porcupine.Operation, initial UserState, timeout time.Duration, path string) error {
	history = slices.Clone(history)
	slices.SortFunc(history, byCallTime)

	end := int64(0)
	for _, o := range history {
		if o.Return != Never {
			end = max(end, o.Return)
		}
	}

	// The page has one row per client, so overlapping operations get different client IDs.
	var busyUntil []int64
	for i, o := range history {
		if o.Return == Never {
			o.Return = end + 1
		}

		o.ClientId = slices.IndexFunc(busyUntil, func(until int64) bool { return until < o.Call })
		if o.ClientId < 0 {
			o.ClientId = len(busyUntil)
			busyUntil = append(busyUntil, 0)
		}

		busyUntil[o.ClientId] = o.Return
		history[i] = o
	}

	model := userModel(initial)
	_, info := porcupine.CheckOperationsVerbose(model, history, timeout)
	return porcupine.VisualizePath(model, info, path)
}
