package replica

import "tandem/shard"

// A dropped copy is a copy or a suffix that a node has set aside. What the cluster had at that moment says nothing
// about what it has hours later, so the node keeps asking (rule R74):
//
//  1. It names the position at which the copy ends to the shard's leader.
//  2. A leader that serves says from how many replicas, and whether the copy has lost writes (Judge).
//  3. Whatever would erase the copy, be it time, a purge or a short disk, passes that answer to shard.FateOf
//     (DroppedStake). It must be the answer to a later question, because this node's clock may have stood still.

// AnswerLife is how long after its question an answer about a dropped copy is current, as is answerLife by default.
const AnswerLife = StallFor / 10

// Verdict is what a node says of another's dropped copy. It is zero unless that node leads and serves the shard.
type Verdict struct {
	Better     int  `json:"better"`     // how many replicas in sync serve the shard
	LostWrites bool `json:"lostWrites"` // the copy has writes that they have lost
}

// LeaderAnswer is a Verdict that a node has received. The zero value stands for none.
type LeaderAnswer struct {
	Verdict
	From  int   // the node that gave it
	Asked int64 // when the question was asked, on the receiver's clock
	Until int64 // when it ceases to be current, likewise
}

// Judge returns a replica's verdict on a dropped copy of its shard, which has the given Effect.AsideEnd. asked is
// when the question arrived, and the caller has since waited for the response to a ConfirmationAsked.
func Judge(r *State, end shard.Position, asked, now int64) Verdict {
	if !leads(r) || NotServing(r, asked, now) != "" || NotAccepting(r, now) != "" {
		return Verdict{}
	}

	// Nobody knows which side of a dispute is right, so the two count as one.
	backupCounts := r.View.InSync && r.Scrub.Dispute == ""

	return Verdict{
		Better:     shard.Copies(true, backupCounts),
		LostWrites: hasLostWrites(end, r.Tenure.Unbroken, r.Log.History, r.Log.Submitted),
	}
}

// DroppedStake describes a dropped copy, given the latest answer about it. The caller adds why it would erase the copy,
// and dueAt is when it found that reason. An answer that is older than that, or not current, justifies no erasure. But
// the writes that it has found lost remain so.
func DroppedStake(kind AsideKind, answer LeaderAnswer, dueAt, now int64) shard.Stake {
	stake := shard.Stake{Dropped: true, Proof: kind == Proof || answer.LostWrites}
	if answer.Asked > dueAt && now < answer.Until {
		stake.Better = answer.Better
	}

	return stake
}
