package aggregator

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"tandem/gateway/aggregator/fold"
	"tandem/gateway/aggregator/snapshot"
	"tandem/shard/space"
	"tandem/wire/api"
)

// A purge first catches up on a new connection to the feed, which shows without any clock that the aggregator has every
// earlier delete. It then erases the old values from the store. Purges are numbered, and each covers all earlier ones.

const (
	// An aggregator also purges by itself. The first time is early, because it may be restarted often.
	firstPurgeAfter = 10 * time.Minute
	purgeInterval   = 12 * time.Hour

	maxPurgeIDs = 256 // how many are remembered; a purge that was forgotten begins again
)

// purges is what the loop knows about purges. The zero values are before the first.
type purges struct {
	byID     map[string]purge
	caughtUp map[int]int // by shard: the latest purge for which it has every event

	latest, erasing, done int
	remains               string // see snapshot.Result
}

type purge struct {
	number int
	began  time.Time
}

// beginPurge makes the feed connect again for a further purge.
func beginPurge(l loop, p purges) purges {
	p.latest++

	select {
	case <-l.purges: // only the loop sends, so this makes room
	default:
	}
	l.purges <- p.latest

	return p
}

// askPurge begins a purge unless its id is known, and returns its progress.
func askPurge(l loop, p purges, id string) (purges, api.NodePurge) {
	asked, isKnown := p.byID[id]
	if !isKnown {
		if len(p.byID) >= maxPurgeIDs {
			clear(p.byID)
		}
		p = beginPurge(l, p)
		asked = purge{p.latest, time.Now()}
		p.byID[id] = asked
	}

	return p, progressOf(p, asked, l.store.Stall())
}

// progressOf says how far a purge has come. One that is reported as failed continues, so that nobody waits for it.
func progressOf(p purges, asked purge, stall string) api.NodePurge {
	isBehind := asked.number > p.erasing

	switch {
	case asked.number <= p.done && p.remains != "":
		return api.NodePurge{State: space.PurgeDone, NotCovered: []string{p.remains}}
	case asked.number <= p.done:
		return api.NodePurge{State: space.PurgeDone}
	case isBehind && time.Since(asked.began) > maxLag:
		return api.NodePurge{State: space.PurgeFailed, Detail: fmt.Sprintf("it has not caught up within %v", maxLag)}
	case isBehind:
		return api.NodePurge{State: space.PurgeRunning, Detail: "catching up"}
	case stall != "":
		return api.NodePurge{State: space.PurgeFailed, Detail: "it cannot save its snapshot: " + stall}
	}

	return api.NodePurge{State: space.PurgeRunning, Detail: "rewriting its snapshot"}
}

// noteCaughtUp returns the erasure that is due after a delivery, if any.
func noteCaughtUp(p purges, d delivery, store snapshot.Store) (purges, []fold.Input) {
	for _, number := range d.current {
		p.caughtUp[number] = d.purge
	}

	reached, at := d.purge, d.batch.Position
	for number := at.Partition.Index; number < at.Shards; number += at.Partition.Count {
		reached = min(reached, p.caughtUp[number])
	}
	if reached <= p.erasing {
		return p, nil
	}
	p.erasing = reached

	// Writing all users to a topic would remove no record from it.
	return p, []fold.Input{fold.Erase{Purge: reached, WantsAll: !store.IsShared}}
}

// noteErasure ends the purge that a snapshot was for, if any.
func noteErasure(p purges, r snapshot.Result) purges {
	if r.Snapshot.Purge == 0 {
		return p
	}

	p.done, p.remains = r.Snapshot.Purge, r.Remains
	if r.Err != nil {
		p.remains = "its snapshot, which cannot be saved: " + r.Err.Error()
	}

	return p
}

// purgeHandler returns the handler of PUT /purge/{id}, which a gateway repeats as it does for a node.
func purgeHandler(l loop) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		id := r.PathValue("id")
		if err := space.CheckPurgeID(id); err != nil {
			writeProblem(w, api.CodeInvalidParameter, err.Error())
			return
		}

		_ = json.NewEncoder(w).Encode(ask(l, w, r, query{purge: id}).purge) // fails only if the gateway is gone
	}
}
