package replica

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/shard"
)

// Phase says what a scrub message is about.
type Phase uint8

// The phases of a scrub (rule R28).
const (
	ScrubCount  Phase = iota + 1 // the sender's stored user count
	ScrubStart                   // leader to backup: the same, and both scan the shard
	ScrubResult                  // the digest of the sender's scan
	ScrubFailed                  // the sender cannot take part in this round
)

// Scrub is the comparison of a shard's two replicas. A round compares them at one LSN. The leader announces it behind
// the append of that LSN, when neither replica's RocksDB can be further. Each then scans its RocksDB and adds the
// writes that it has in memory, so no write waits for a scrub.
type Scrub struct {
	// Dispute says how the replicas differ; "" if they are not known to. Neither is overwritten meanwhile.
	Dispute  string
	Compared int64  // ms since 1970 of the last verdict on the users, for people; 0 if there was none
	Counted  uint64 // the last epoch in which the counts were compared
	OldPeer  bool   // on the last stream, the peer ran a release without scrubs
	Round    *Round // nil if none has begun
}

// Round is one comparison. It never changes: a step replaces it.
type Round struct {
	Epoch, LSN   uint64
	Stream       uint64 // the leader's
	Full         bool   // the users are compared, and not only their counts
	Users        uint64 // this replica's stored count at LSN
	Mine, Theirs *shard.Digest
}

// CanScrub tells whether a replica may begin a round.
func CanScrub(r *State) bool {
	return r.View.Leader == r.Self && r.View.InSync && r.Stream.Agreed && r.Damage.Reason == ""
}

// Scrubbing tells whether a round is in progress.
func Scrubbing(r *State) bool {
	round := r.Scrub.Round

	return round != nil && round.Epoch == r.View.Epoch && (r.View.Leader != r.Self || round.Stream == r.Stream.Number)
}

// beginScrub begins a round at the last LSN that was sent to the backup.
func beginScrub(r *State, e *Event, out []Effect) (Scrub, []Effect) {
	s := r.Scrub
	if !CanScrub(r) {
		return s, out
	}

	round := Round{Epoch: r.View.Epoch, LSN: r.Stream.Sent, Stream: r.Stream.Number, Full: e.Phase == ScrubStart,
		Users: e.Users}
	recent := slices.Concat(slices.Concat(r.Log.Overlay.Stored...), slices.Concat(r.Log.Overlay.Storing...))
	for _, p := range r.Leading.Pending {
		if p.Entry.LSN <= r.Log.Submitted || p.Entry.LSN > round.LSN {
			continue
		}

		recent = append(recent, *p.Entry)
		switch p.Entry.Result {
		case shard.Created:
			round.Users++
		case shard.Deleted:
			round.Users--
		}
	}
	s.Round = &round

	out = append(out, Effect{Kind: SendScrub, Phase: e.Phase, Stream: round.Stream, Epoch: round.Epoch, LSN: round.LSN,
		Digest: shard.Digest{Users: round.Users}, Reply: shard.Reply{Reason: s.Dispute}})
	if round.Full {
		out = append(out, Effect{Kind: ScanShard, Epoch: round.Epoch, LSN: round.LSN, Entries: recent})
	}

	return s, out
}

// joinScrub lets a backup take part in the round that its leader announces. Any other event changes nothing.
func joinScrub(r *State, e *Event, out []Effect) (Scrub, []Effect) {
	s := r.Scrub
	if e.Kind != ScrubCame || e.Caller == nil || e.Phase > ScrubStart {
		return s, out
	}

	reply := Effect{Kind: SendScrub, Phase: ScrubFailed, Caller: e.Caller, Epoch: e.Epoch, LSN: e.LSN}
	if e.Caller != r.Backing.Upstream || e.Epoch != r.View.Epoch || !r.View.InSync || e.LSN != r.Log.Submitted {
		s.Round = nil
		return s, append(out, reply)
	}

	s.Round = &Round{Epoch: e.Epoch, LSN: e.LSN, Full: e.Phase == ScrubStart, Users: e.Users}
	reply.Phase = ScrubCount
	reply.Digest.Users = e.Users
	reply.Reply.Reason = s.Dispute
	out = append(out, reply)

	if s.Round.Full && e.Digest.Users == e.Users {
		recent := slices.Concat(slices.Concat(r.Log.Overlay.Stored...), slices.Concat(r.Log.Overlay.Storing...))
		out = append(out, Effect{Kind: ScanShard, Epoch: e.Epoch, LSN: e.LSN, Entries: recent})
	}

	return s, out
}

// judgeScrub takes the peer's count, or the result of either replica's scan, and ends the round if that decides it.
func judgeScrub(r *State, e *Event, out []Effect) (Scrub, []Effect) {
	s := r.Scrub
	if s.Round == nil || e.Epoch != s.Round.Epoch || e.LSN != s.Round.LSN || e.Epoch != r.View.Epoch {
		return s, out
	}
	round := *s.Round
	digest := e.Digest
	s.Round = &round

	if e.Kind == ShardScanned && (r.View.Leader == r.Self || r.Backing.Upstream != nil) {
		out = append(out, Effect{Kind: SendScrub, Phase: e.Phase, Caller: r.Backing.Upstream, Stream: round.Stream,
			Epoch: round.Epoch, LSN: round.LSN, Digest: digest})
	}

	switch {
	case e.Phase == ScrubFailed:
		s.Round = nil
	case e.Phase == ScrubResult && e.Kind == ShardScanned:
		round.Mine = &digest
	case e.Phase == ScrubResult:
		round.Theirs = &digest
	case digest.Users != round.Users:
		s.Dispute = fmt.Sprintf("at LSN %d, %s has %d users and %s has %d", round.LSN, r.Name, round.Users, r.Peer,
			digest.Users)
		s.Counted, s.Compared = round.Epoch, e.Wall
		s.Round = nil
	default:
		s.Dispute = cmp.Or(s.Dispute, e.Reason) // both must know it, whichever leads next
		s.Counted = round.Epoch
		if !round.Full {
			s.Round = nil
		}
	}

	if round.Mine != nil && round.Theirs != nil {
		s.Dispute = ""
		if *round.Mine != *round.Theirs {
			s.Dispute = fmt.Sprintf("at LSN %d, %s has %d users with checksum %x and %s has %d with checksum %x", round.LSN,
				r.Name, round.Mine.Users, round.Mine.Checksum, r.Peer, round.Theirs.Users, round.Theirs.Checksum)
		}
		s.Compared = e.Wall
		s.Round = nil
	}

	return s, out
}

// Overlaid returns what the entries of a ScanShard effect do to its scan: the ids whose scanned users do not count, and
// the users that take their place.
func Overlaid(recent []shard.Entry) (replaced map[string]bool, users []shard.Record) {
	replaced = make(map[string]bool, len(recent))

	for i := len(recent) - 1; i >= 0; i-- {
		n := &recent[i]
		if !replaced[n.ID] && n.Result != shard.Deleted {
			users = append(users, recordOf(n))
		}
		replaced[n.ID] = true
	}

	return replaced, users
}
