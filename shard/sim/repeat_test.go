package sim

import (
	"testing"

	slowtest "tandem/internal/slow"
	"tandem/shard"
)

// repeat makes every third request reuse the request id of its client's last successful write, for either the same
// write or a different one.
func (w *simWorld) repeat(op *simOp) {
	for i := len(w.ops) - 1; i >= 0 && len(w.ops)%3 == 0; i-- {
		former := w.ops[i]
		if former.client != op.client || former.kind != opWrite || former.former != nil || former.respondedAt == 0 ||
			shard.IsRejection(former.reply.Result) {
			continue
		}
		op.former, op.kind, op.shard, op.change = former, opWrite, former.shard, former.change
		op.floor, op.expiry = w.acked[op.shard], former.expiry // it has the same stamp
		switch {
		case len(w.ops)%2 != 0:
		case op.change.Edits != nil:
			op.change.Edits = op.change.Edits[1:]
		default:
			op.change.Op, op.change.Fields = shard.Update, shard.HasName
			op.change.Name += "!"
		}
		return
	}
}

// checkRepeats checks that repeated writes got their original response, and that different writes with a reused id were
// rejected. It returns the number of each.
func (w *simWorld) checkRepeats() (same, others int) {
	for _, op := range w.ops {
		switch {
		case op.former == nil || op.respondedAt == 0 || w.writtenOff[op.shard] == staleTakeover:
		case op.change.Name != op.former.change.Name, len(op.change.Edits) != len(op.former.change.Edits):
			if others++; op.reply.Result != shard.Reused {
				w.fail("a different write that reused the request id of %+v got %+v, want result Reused", op.former.change, op.reply)
			}
		default:
			if same++; op.reply.Result != op.former.reply.Result || op.reply.Record != op.former.reply.Record {
				w.fail("write %+v first got response %+v, but its repeat got %+v, want the same", op.change, op.former.reply, op.reply)
			}
		}
	}
	return same, others
}

// TestSimRepeats checks that, under any fault, a write repeated long after its response gets the same response, and
// that no other write can use its request id (rule R18).
func TestSimRepeats(t *testing.T) {
	slowtest.Test(t, "it runs many seeds")
	same, others := 0, 0
	for seed := range uint64(60) {
		w := newSim(run{[]options{product, withAttributes, withEdits}[seed/2%3], seed}, nil, -1)
		w.repeats = true
		w.run()
		a, b := w.checkRepeats()
		same, others = same+a, others+b
		if w.failure != "" {
			t.Errorf("seed %d %s", w.seed, w.failure)
		}
	}
	if t.Logf("checked %d repeated writes and %d different writes with a reused id", same, others); same < 200 || others < 200 {
		t.Error("too few writes were checked, want at least 200 of each kind")
	}
}
