package router

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
	"tandem/wire/api"
)

// scan is how far a search has examined the users, and what it has found. Each response says how far it got. So no
// user is skipped, even if the next part comes from another replica or another plan.
type scan struct {
	shards []remainder // by shard; nil until the search starts
	count  uint64      // the number of matches so far
	wasted uint64      // the sum of the responses' wire.Message.Wasted

	// best has the first matches so far, in order: at most a page and one more. That one is a bound, beyond which nodes
	// and the router discard matches. So a match may only give way to an earlier one, or a page would skip users. For
	// that reason, a user who has moved in the order and was met twice keeps both places until setPage.
	best []ranked
}

// remainder is the users of a shard who are still to be examined: those who follow both of two places.
type remainder struct {
	after string // an id, in the stored order
	above string // a rank, in the query's order
	done  bool   // none remain that the page could use
}

// startScan sets a job's remainders to the users who follow its cursor, unless an earlier attempt has.
func startScan(l shard.Layout, j *Job) {
	if j.scan.shards != nil {
		return
	}

	j.scan.shards = make([]remainder, l.Shards)
	for s := range j.scan.shards {
		j.scan.shards[s] = remainder{above: string(j.plan.rest.Above), done: s < j.Shard}
	}
	j.scan.shards[j.Shard].after = j.query.After
}

// advanceScan advances a scan by the responses of an exchange. It returns their users, even with an error. failed is
// then the index of the frame that caused it.
func advanceScan(progress *scan, got endedExchange) (users []shard.Record, failed int, err error) {
	for i, hits := range got.responses {
		m := got.frames[i].message
		if !answers(hits, m) {
			node := got.nodes[got.frames[i].node].Name
			return users, i, fmt.Errorf("%s did not return the requested search results", node)
		}

		// The node has stopped in hits.Shard, at an id and a rank, and has finished the frame's earlier shards.
		for _, s := range shardsOf(m) {
			rest := &progress.shards[s]
			rest.above = max(rest.above, string(hits.Rank))
			rest.done = !hits.More || s < hits.Shard
		}
		progress.shards[hits.Shard].after = cmp.Or(string(hits.After), progress.shards[hits.Shard].after)
		progress.count += hits.Users
		progress.wasted += hits.Wasted

		users = append(users, hits.Records...)
		if hits.Code == wire.TooMany {
			return users, i, ErrTooMany
		}
	}

	return users, got.failed, got.err
}

// answers reports whether a response is one to a frame of a search.
func answers(hits, m *wire.Message) bool {
	isRequested := hits.Kind == wire.Hits && uint64(len(hits.Records)) <= m.Limit
	if m.Set != nil {
		return isRequested && slices.Contains(m.Set, hits.Shard)
	}
	lacksCursor := len(hits.After) == 0 && (hits.More || len(hits.Records) > 0)

	return isRequested && hits.Shard == m.Shard && !lacksCursor
}

// finishShardsPast marks the shards that have been examined up to a rank.
func finishShardsPast(progress *scan, bound string) {
	for s := range progress.shards {
		if rest := &progress.shards[s]; rest.above >= bound {
			rest.done = true
		}
	}
}

// hasRankedUsersLeft reports whether a shard may have further users with a value to order by.
func hasRankedUsersLeft(progress *scan) bool {
	for _, rest := range progress.shards {
		if !rest.done && rest.above < search.FirstUnranked {
			return true
		}
	}

	return false
}

// firstUnfinished returns the first shard that has users left to examine, if there is one.
func firstUnfinished(progress *scan) (first int, found bool) {
	for s, rest := range progress.shards {
		if !rest.done {
			return s, true
		}
	}

	return 0, false
}

// addMatch adds a user to a scan. It copies the texts, which share their memory with the whole frame.
func addMatch(progress *scan, user shard.Record, rank []byte) {
	for _, text := range [...]*string{&user.ID, &user.Name, &user.Email, &user.Attributes} {
		*text = strings.Clone(*text)
	}
	progress.best = append(progress.best, ranked{rank: rank, user: user})
	progress.count++
}

// frontier returns the id of a user up to whom all have been examined.
func frontier(progress *scan) (id string) {
	for _, rest := range progress.shards {
		id = cmp.Or(rest.after, id)
		if !rest.done {
			break
		}
	}

	return id
}

// finishScan returns the matches for a job's page. It sets the total, and the cursor of a scan that ends early.
func finishScan(j *Job) ([]ranked, error) {
	page := j.scan.best
	if s, endsEarly := firstUnfinished(&j.scan); endsEarly { // only a scan without an order does
		page = page[:matchesThrough(page, s)]

		// A response for several shards does not say where the finished ones end. Let each end at its last match, so
		// that the cursor follows the whole page.
		for _, r := range page {
			itsShard := binary.BigEndian.Uint16(r.rank) // see storedRank
			if rest := &j.scan.shards[itsShard]; rest.done {
				rest.after = r.user.ID
			}
		}
		j.Result.Next = api.EncodeCursor(frontier(&j.scan))
	}

	expectsLookup := j.plan.unverified != "" && !j.query.Walk
	isInconclusive := len(page) == 0 && j.Result.Next != ""
	if expectsLookup && isInconclusive { // the caller would conclude that nobody has the value
		return nil, notVerifiedError(j.plan.unverified)
	}

	j.Result.Total += j.scan.count

	return page, nil
}
