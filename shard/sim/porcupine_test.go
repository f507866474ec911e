package sim

import (
	"math"
	"testing"

	"tandem/shard"

	"github.com/anishathalye/porcupine"
)

// modelState is the model's state for one key: whether the user exists, and its content. Its version and creation time
// are zero until a response reveals them.
type modelState struct {
	exists  bool
	content shard.Record // see contentOf
	at      shard.Position
	created int64
}

// modelOp is an operation for the linearizability checker: a request and its result. The open field is set if the
// request got no response.
type modelOp struct {
	change shard.Change
	get    bool
	open   bool
	result shard.Result
	shown  modelState // the user in the response to a successful get, create, update or replace
}

func stateOf(u shard.Record) modelState {
	return modelState{true, contentOf(u), shard.Position{Epoch: u.Epoch, LSN: u.LSN}, u.Created}
}

// stepModel reports whether an operation is legal in a state, and returns the next state. An operation without a
// response may or may not have taken effect.
func stepModel(state, input, _ any) (bool, any) {
	s, a := state.(modelState), input.(modelOp)
	revealed := s.at != shard.Position{}
	switch {
	case a.get && a.result == shard.Found:
		return s == a.shown || s.exists && !revealed && s.content == a.shown.content, a.shown
	case a.get:
		return !s.exists, s
	}

	done := modelState{}
	if a.change.Op != shard.Delete {
		done = modelState{true, afterChange(&a.change, s.content), a.shown.at, a.shown.created}
	}
	able := s.exists != (a.change.Op == shard.Create) || a.change.Op == shard.Replace
	may, surely := mayMeet(&a.change, s)
	switch {
	case a.result == shard.Mismatch:
		return !surely, s
	case !may:
		return a.open, s
	case able && !editsSuit(&a.change, s.content):
		return a.open || a.result == shard.WrongType, s
	case a.open && able: // assume that it took effect; if it never did, the checker can order it last
		return true, done
	case a.open:
		return true, s
	case isViolation(a.result):
		return able, s
	case a.result == shard.Missing:
		return !able && !s.exists, s
	case a.result == shard.Exists:
		return !able && s.exists, s
	}

	keepsCreated := !revealed || a.result != shard.Updated || a.change.Fields&shard.HasCreated != 0 ||
		done.created == s.created
	return able && done == a.shown && s.exists == (a.result != shard.Created) && keepsCreated, done
}

// checkHistories uses porcupine to check that each user's requests are linearizable (Herlihy and Wing, TOPLAS 1990).
// initial has each shard's users before its first request.
func (w *simWorld) checkHistories(initial []map[string]shard.Record) {
	sequenced := map[shard.RequestID]bool{}
	for _, entry := range w.written {
		sequenced[entry.Request] = true
	}

	first := map[string]modelState{}
	history := map[string][]porcupine.Operation{}
	for _, op := range w.ops {
		if op.kind >= opCount || op.former != nil { // a repeated request belongs to the original operation
			continue
		}
		if initial[op.shard] == nil && w.bases[op.shard].lsn > 0 { // the shard is orphaned, so its base is unknown
			continue
		}
		if w.writtenOff[op.shard] == staleTakeover {
			continue
		}
		key := nameOf(op)
		if u, exists := initial[op.shard][op.change.ID]; exists {
			first[key] = stateOf(u)
		}
		a := modelOp{change: op.change, get: op.kind == opGet, open: op.respondedAt == 0, result: op.reply.Result}
		if !a.open && !shard.IsRejection(a.result) && a.result != shard.Deleted {
			a.shown = stateOf(op.reply.Record)
		}
		until := op.respondedAt
		if a.open {
			until = math.MaxInt64
			if a.get || !sequenced[op.change.Request] { // it has had no effect, and would only slow the checker down
				continue
			}
		}
		history[key] = append(history[key], porcupine.Operation{ClientId: op.client, Input: a, Call: op.invoked,
			Output: a, Return: until})
	}
	for _, key := range sortedKeys(history) {
		if problem := checkHistory(first[key], history[key], maxModelSteps); problem != "" {
			w.fail("the history of user %s is %s", key, problem)
		}
	}
}

// maxModelSteps limits the search for one user's linearization. A time limit would let the machine's load decide.
const maxModelSteps = 50_000_000

// checkHistory returns "" if it finds a linearization within the given number of steps.
func checkHistory(first modelState, history []porcupine.Operation, steps int) (problem string) {
	model := porcupine.Model{Init: func() any { return first }, Step: func(state, input, output any) (bool, any) {
		if steps--; steps < 0 {
			return false, state
		}
		return stepModel(state, input, output)
	}}

	switch {
	case porcupine.CheckOperations(model, history):
		return ""
	case steps < 0:
		return "undecided"
	}

	return "not linearizable"
}

func TestUndecidedHistoryFails(t *testing.T) {
	get := porcupine.Operation{Input: modelOp{get: true, result: shard.Missing}, Return: 1}
	for steps, want := range map[int]string{1: "undecided", 2: ""} {
		if got := checkHistory(modelState{}, []porcupine.Operation{get, get}, steps); got != want {
			t.Errorf("with %d steps: got %q, want %q", steps, got, want)
		}
	}
}
