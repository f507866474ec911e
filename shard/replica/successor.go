package replica

import (
	"tandem/shard"
	"tandem/shard/lag"
)

// A leader whose witness is away fills another node, the successor, before a view names it (rule R121):
//
//  1. The lease session chooses the node. The leader turns its stream to it, and so commits nothing more in this epoch
//     (onSuccessorChosen).
//  2. That node acts as the witness of the next epoch, except that it grants no leases (becomeSuccessor).
//  3. The leader sends it the whole suffix: the older entries from the WAL (fillSuccessor), and the rest as to any
//     witness.
//  4. The lease session proposes the view with the successor. If the fill fails, it renews the view with the old
//     witness, which has kept its suffix (watchSuccessor).

// Succession is the progress of a leader's stream to a successor. It is zero for the view's own witness.
type Succession struct {
	ProgressAt int64 // when the successor was chosen, or last responded
	Compared   bool  // it has reported where its suffix ends
	Busy       bool  // the node is sending a chunk from the WAL
	HoldsTurn  bool  // that chunk is not acked yet, so other shards' repairs must wait
	Failed     bool
}

// fillsSuccessor reports whether a leader has turned away from the view's witness.
func fillsSuccessor(r *State) bool { return r.Witness != nil && r.Witness.Node != r.View.Witness.Node }

// onSuccessorChosen makes a leader begin to fill a successor.
func onSuccessorChosen(r *State, e *Event) {
	if e.Epoch != r.View.Epoch || r.Witness == nil || fillsSuccessor(r) {
		return
	}

	stillAway := r.Leading.WitnessLateFrom > 0
	canFill := whyNoSuccessor(r) == "" && r.Damage.Reason == "" && linkTo(r, e.Node).Stream != 0
	if stillAway && canFill {
		r.Witness = &WitnessStream{Node: e.Node, Name: r.Witness.Name, Succession: Succession{ProgressAt: e.Now}}
	}
}

// whyNoSuccessor returns why a leader can fill no successor, as a clause to append to a refusal, or "" if it can.
func whyNoSuccessor(r *State) string {
	switch {
	case r.Leading.Inherited: // only the witness can tell whether the log has every acknowledged write (rule R94)
		return shard.OnlyWitnessKnows
	case r.Leading.SuffixPruned:
		return "; no other node can replace it, because the leader's WAL no longer has its writes"
	}

	return ""
}

// NeedsNewReplica reports whether a leader waits for a second disk that no successor is going to give it. A restarted
// leader does not count, because it fills no replica either (rule R94).
func NeedsNewReplica(r *State, now int64) bool {
	lateFrom := r.Leading.WitnessLateFrom
	witnessIsLate := r.Witness != nil && lateFrom > 0
	if !witnessIsLate || r.Leading.Inherited || fillsSuccessor(r) {
		return false
	}

	return r.Leading.SuffixPruned || now-lateFrom > hangsAfter+lag.Recovery(r.Lag)
}

// onSuccessorEvent handles an event of a leader's stream to the successor, and sends what that needs next.
func onSuccessorEvent(r *State, e *Event, out []Effect) []Effect {
	w := r.Witness
	if e.Kind == StreamUp || e.Kind == StreamDown {
		w.Failed = true
		return onLearnerEvent(r, e, out)
	}
	if e.Stream != linkTo(r, e.Node).Stream || e.Epoch != r.View.Epoch || e.OfCopy {
		return out
	}
	w.ProgressAt = e.Now

	switch e.Kind {
	case PeerPosition:
		if !w.Compared {
			w.Compared = true
			w.Sent = r.Leading.SuffixBase
		}
	case PeerStored:
		w.Stored = e.LSN
	case RepairSent:
		w.Busy = false
		w.Sent = e.LSN
	case RepairFailed:
		w.Failed = true
		r.Leading.SuffixPruned = true
	case PeerStreamError:
		w.Failed = true
	}

	awaitsChunk := w.Busy || (w.HoldsTurn && w.Stored < w.Sent)
	fills := w.Compared && !w.Open && !w.Failed
	if !fills || awaitsChunk || r.Damage.Reason != "" {
		return out
	}

	out = releaseSuccessorTurn(r, out)
	if w.Sent >= oldestInMemory(r) {
		return openWitness(r, w.Sent, out)
	}

	return fillSuccessor(r, out)
}

// fillSuccessor sends the successor the next chunk from the WAL.
func fillSuccessor(r *State, out []Effect) []Effect {
	w := r.Witness
	w.Busy = true
	w.HoldsTurn = true

	return append(out, Effect{Kind: SendRepair, AsSuffix: true, Urgent: true, To: w.Node, Stream: linkTo(r, w.Node).Stream,
		Epoch: r.View.Epoch, LSN: w.Sent + 1, LastEpoch: shard.EpochAt(r.Log.History, w.Sent), Applied: r.Log.Applied,
		History: r.Log.History})
}

// releaseSuccessorTurn lets other shards send repair data to the successor's node (rule R17).
func releaseSuccessorTurn(r *State, out []Effect) []Effect {
	w := r.Witness
	if w == nil || !w.HoldsTurn {
		return out
	}
	w.HoldsTurn = false

	return append(out, Effect{Kind: ReleaseTurn, To: w.Node})
}

// watchSuccessor tells the lease session how the fill has ended, or else that the witness is still away.
func watchSuccessor(r *State, now int64, out []Effect) []Effect {
	w := r.Witness
	if now-w.NoticeAt < TellEvery/2 {
		return out
	}
	w.NoticeAt = now

	notice := Effect{Kind: Notify, Notice: shard.WitnessLate, To: w.Node, Epoch: r.View.Epoch,
		At: r.Leading.WitnessLateFrom}
	switch {
	case w.Failed || now-w.ProgressAt > hangsAfter+lag.Recovery(r.Lag):
		notice.Notice = shard.SuccessorFailed
	case w.Open && w.Stored >= r.Leading.Sequenced:
		notice.Notice = shard.SuccessorFilled
	}

	return append(out, notice)
}

// becomeSuccessor makes a node without a role the witness in its own copy of the view, if the leader's position request
// asks for that. Only the naming, which is that of the next epoch, tells it from the view's real witness.
func becomeSuccessor(r *State, e *Event, out []Effect) []Effect {
	isAsked := r.Known && e.Epoch == r.View.Epoch && e.Named == r.View.Epoch+1
	if !isAsked || HasRole(r) || isWitness(r) {
		return out
	}

	r.View.Witness = shard.Witness{Node: r.Self, Named: e.Named}
	r.AsideKind = asideKindOfFormer(r)
	r.AsideEnd = ownEnd(r)
	resumePositionRequest(r)

	return adjustCopy(r, e, adjustSuffix(r, false, e.Now, out))
}

// asSuccessorSees returns a view as this node must see it. A successor stays one for the whole epoch, also if it
// restarts or becomes the learner, because the proposal that names it may still be granted.
func asSuccessorSees(r *State, next *NewView) *NewView {
	k := r.Keeping
	if k == nil || k.Named != next.View.Epoch+1 {
		return next
	}

	seen := *next
	seen.View.Witness = shard.Witness{Node: r.Self, Named: k.Named}

	return &seen
}
