package unique

import (
	"slices"

	"tandem/shard"
)

// reserveAll returns the round that reserves all wanted values, or the user's write if there are none. It takes over
// the reservations whose owners were just fenced, provided that they have not changed since.
//
// It also renews the tokens that the job already has (rule R105). A rival that has seen those can then neither void the
// new ones nor take their values over.
func reserveAll(job *Job) Next {
	if len(job.wanted) == 0 {
		return single(WriteUser, shard.Change{ID: job.user.ID})
	}

	// A reservation normally names the job's user, who gets a token. But once a walk or a sweep has fenced the owners,
	// it names those that have the value, and gives a token only if that is the job's user alone.
	owners, upTo := []string{job.user.ID}, job.epoch
	if job.goal != writing && len(job.met) > 0 {
		kept := keptOwners(job)
		if !slices.Equal(kept, owners) {
			upTo = 0
		}
		owners = kept
	}

	requests := make([]Request, len(job.wanted))
	for i, v := range job.wanted {
		requests[i].Change = shard.ReserveFor(v.Reservation, owners, upTo)
	}
	for _, o := range job.met {
		fenced := shard.Position{Epoch: o.token.Epoch, LSN: o.token.LSN}
		requests[o.value].Change.Match = shard.Condition{Kind: shard.OneOf, Versions: []shard.Position{fenced}}
	}

	return Next{Kind: Reserve, Requests: requests}
}

// keptOwners returns as many of a value's holders as its reservation can name.
func keptOwners(job *Job) []string { return job.holders[:min(len(job.holders), shard.MaxOwners)] }

// onReserved handles the responses of the reservations' leaders.
func onReserved(job *Job, replies []shard.Reply) Next {
	if job.goal == sweeping {
		return Next{Holders: job.holders}
	}

	wasTakeover := len(job.met) > 0
	job.tokens, job.met = nil, nil
	for i := range replies {
		r := shard.ReservationOf(&replies[i].Record)

		// A takeover also fails if the reservation was swept, or if it meets its own earlier attempt, as after a
		// failover. Nobody has to be fenced then.
		isFree := r.Token.Reservation == "" || slices.Equal(r.Owners, []string{job.user.ID})
		if !shard.IsRejection(replies[i].Result) {
			job.tokens = append(job.tokens, r.Token)
		} else if !isFree {
			meetOwners(job, i, r)
		}
	}

	switch {
	case len(job.met) > 0:
		if wasTakeover { // another job was faster
			job.setbacks++
		}
		return fenceAll(job)
	case len(job.tokens) < len(job.wanted): // a takeover has failed, but nobody is in the way
		job.holders = nil
		return reserveAll(job)
	case job.goal == walking:
		return Next{Holders: job.holders}
	}

	return single(WriteUser, shard.Change{ID: job.user.ID, Tokens: job.tokens})
}

// meetOwners notes the users to fence for the reservation of a wanted value.
func meetOwners(job *Job, value int, r shard.Reservation) {
	job.owners = r.Owners
	if job.goal == walking && !slices.Contains(r.Owners, job.user.ID) {
		r.Owners = append(r.Owners, job.user.ID) // it may have lost the value since the scan
	}

	for _, id := range r.Owners {
		if id != job.user.ID || job.goal != writing {
			job.met = append(job.met, owner{id: id, value: value, token: r.Token})
		}
		r.Token.UpTo = 0 // only the first owner can have a token
	}
}

// fenceAll returns the round that fences the owners that a job has met.
func fenceAll(job *Job) Next {
	requests := make([]Request, len(job.met))
	for i, o := range job.met {
		requests[i].Change = shard.Change{Op: shard.Fence, ID: o.id, Tokens: []shard.Token{o.token}}
	}

	return Next{Kind: Fence, Requests: requests}
}

// onFenced learns which owners have their value, and replaces the others.
func onFenced(job *Job, replies []shard.Reply) Next {
	job.holders = nil
	for i, o := range job.met {
		if replies[i].Result != shard.Taken {
			continue
		}
		if len(job.holders) == 0 {
			job.taken = job.wanted[o.value]
		}
		job.holders = append(job.holders, o.id)
	}

	isRefused := job.goal == writing && len(job.holders) > 0
	switch {
	case isRefused:
		// The write may be the retry of one that has succeeded, or fail for a reason that takes precedence. Only the
		// user's leader knows. It must also remember the rejection (rule R128), which a token without a version reports.
		return single(WriteUser, shard.Change{ID: job.user.ID, Tokens: []shard.Token{{Reservation: job.taken.Reservation}}})
	case slices.Equal(keptOwners(job), job.owners): // the reservation already names the right users
		return Next{Holders: job.holders}
	}

	return reserveAll(job)
}

// onWritten handles the response of the user's leader.
func onWritten(job *Job, known Known, reply *shard.Reply) Next {
	switch {
	case reply.Result != shard.Unreserved:
		return Next{Reply: *reply}
	case job.taken.Field != "":
		return refusal(job.taken)
	}

	// The write lacks a token. If the job had reserved that value and no token has expired, it has lost a race.
	lacking := Value{Field: reply.Field, Reservation: reply.Record.ID}
	isExpired := func(t shard.Token) bool { return t.UpTo < job.epoch }
	if Includes(job.wanted, lacking.Reservation) && !slices.ContainsFunc(job.tokens, isExpired) {
		job.setbacks++ // a view change, in contrast, is not a lost race
	}
	if job.revision != known.Constraints.Revision {
		job.revision, job.wanted = known.Constraints.Revision, nil
	}

	if reply.Detail != "" {
		job.wanted = parseListed(reply.Detail)
	} else if !Includes(job.wanted, lacking.Reservation) {
		job.wanted = append(job.wanted, lacking)
	}

	return reserveAll(job)
}

// refusal returns the result of a write whose value another user has.
func refusal(taken Value) Next {
	return Next{Reply: shard.Reply{Result: shard.Taken, Field: taken.Field, Detail: taken.Index}}
}
