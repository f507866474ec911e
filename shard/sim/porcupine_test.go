package sim

import (
	"fmt"
	"math"
	"time"

	"tandem/shard"

	"github.com/anishathalye/porcupine"
)

// modelState is the model's state for one key: whether the user exists, its content, and its version if a response has
// revealed it.
type modelState struct {
	exists bool
	text   string
	at     shard.Position
}

// modelOp is an operation for the linearizability checker: a request and its result. The open field is set if the
// request got no response.
type modelOp struct {
	change shard.Change
	get    bool
	open   bool
	result shard.Result
	text   string
	at     shard.Position
}

func textOf(name, email string, group int64) string { return fmt.Sprint(name, "|", email, "|", group) }

// afterChange returns the content after a create or an update.
func afterChange(c *shard.Change, text string) string {
	var name, email string
	var group int64
	if c.Op == shard.Create {
		return textOf(c.Name, c.Email, c.Group)
	}
	parts := splitText(text)
	name, email = parts[0], parts[1]
	_, _ = fmt.Sscan(parts[2], &group)
	if c.Fields&shard.HasName != 0 {
		name = c.Name
	}
	if c.Fields&shard.HasEmail != 0 {
		email = c.Email
	}
	if c.Fields&shard.HasGroup != 0 {
		group = c.Group
	}
	return textOf(name, email, group)
}

func splitText(text string) [3]string {
	var parts [3]string
	at := 0
	for _, r := range text {
		if r == '|' {
			at++
			continue
		}
		parts[at] += string(r)
	}
	return parts
}

// stepModel reports whether an operation is legal in a state, and returns the next state. An operation without a
// response may or may not have taken effect.
func stepModel(state, input, _ any) (bool, any) {
	s, a := state.(modelState), input.(modelOp)
	done := modelState{exists: true, at: a.at}
	switch {
	case a.get && a.result == shard.Found:
		return s.exists && s.text == a.text && (s.at == shard.Position{} || s.at == a.at), modelState{true, a.text, a.at}
	case a.get:
		return !s.exists, s
	case a.change.Op == shard.Delete:
		done = modelState{}
	case a.change.Op == shard.Create || s.exists:
		done.text = afterChange(&a.change, s.text)
	}
	able := s.exists != (a.change.Op == shard.Create)
	may, surely := mayMeet(&a.change, s)
	switch {
	case a.result == shard.Mismatch:
		return !surely, s
	case !may:
		return a.open, s
	case a.open && able: // assume that it took effect; if it never did, the checker can order it last
		return true, done
	case a.open:
		return true, s
	case a.result == shard.Missing:
		return !s.exists && a.change.Op != shard.Create, s
	case a.result == shard.Exists:
		return s.exists && a.change.Op == shard.Create, s
	}
	return able, done
}

// checkHistories uses porcupine to check that each user's requests are linearizable (Herlihy and Wing, TOPLAS 1990).
// initial has each shard's users before its first request.
func (w *simWorld) checkHistories(initial []map[string]shard.Record) {
	first := map[string]modelState{}
	history := map[string][]porcupine.Operation{}
	for _, op := range w.ops {
		if op.kind >= opCount || op.former != nil { // a repeated request belongs to the original operation
			continue
		}
		if initial[op.shard] == nil && w.bases[op.shard].lsn > 0 { // the shard is orphaned, so its base is unknown
			continue
		}
		key := nameOf(op)
		if u, exists := initial[op.shard][op.change.ID]; exists {
			first[key] = modelState{true, textOf(u.Name, u.Email, u.Group), shard.Position{Epoch: u.Epoch, LSN: u.LSN}}
		}
		a := modelOp{change: op.change, get: op.kind == opGet, open: op.respondedAt == 0, result: op.reply.Result}
		a.text = textOf(op.reply.Record.Name, op.reply.Record.Email, op.reply.Record.Group)
		if a.result <= shard.Updated {
			a.at = shard.Position{Epoch: op.reply.Record.Epoch, LSN: op.reply.Record.LSN}
		}
		until := op.respondedAt
		if a.open {
			until = math.MaxInt64
			if a.get {
				continue
			}
		}
		history[key] = append(history[key], porcupine.Operation{ClientId: op.client, Input: a, Call: op.invoked,
			Output: a, Return: until})
	}
	for _, key := range sortedKeys(history) {
		model := porcupine.Model{Init: func() any { return first[key] }, Step: stepModel}
		if porcupine.CheckOperationsTimeout(model, history[key], 10*time.Second) == porcupine.Illegal {
			w.fail("the history of user %s is not linearizable", key)
		}
	}
}
