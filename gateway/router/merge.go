package router

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

// maxListed is the most users of a group that are listed for the router to test. Beyond that, the nodes scan faster.
const maxListed = 10_000

// scan is how far a search has examined the users, and what it has found. Each response says how far it got. So no
// user is skipped, even if the next part comes from another replica or another plan.
type scan struct {
	shards []remainder
	count  uint64
	wasted uint64 // the sum of the responses' wire.Message.Wasted

	// best has the first matches so far, in order: at most a page and one more. That one is a bound, beyond which nodes
	// and the router discard matches. So a match may only give way to an earlier one, or a page would skip users. For
	// that reason, a user who has moved in the order and was met twice keeps both places until setPage.
	best []ranked
}

// remainder is the users of a shard who are still to be examined: those who follow both of two places.
type remainder struct {
	after string // an id, in the stored order
	above string // a rank, in the query's order
	done  bool
}

type ranked struct {
	rank []byte
	user wire.Record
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

// advanceScan advances a scan by the responses of a step. It returns their users, even with an error. failed is then
// the index of the frame that caused it.
func advanceScan(progress *scan, step scanStep) (users []wire.Record, failed int, err error) {
	for i, hits := range step.responses {
		m := step.frames[i].message
		if m.Kind == wire.ListBy && hits.Kind == wire.Page {
			hits = pageAsHits(hits, m.Limit, len(progress.shards))
		}
		if !answers(hits, m) {
			node := step.nodes[step.frames[i].node].Name
			return users, i, fmt.Errorf("%s did not return the requested search results", node)
		}

		after, above := string(hits.After), string(hits.Rank)
		if m.Set == nil && m.Selection != nil && search.IsRanked((*search.Query)(m.Selection)) {
			after, above = "", after
		}
		for _, s := range shardsOf(m) {
			rest := &progress.shards[s]
			rest.above = max(rest.above, above)
			rest.done = !hits.More || s < hits.Shard
		}
		progress.shards[hits.Shard].after = cmp.Or(after, progress.shards[hits.Shard].after)
		progress.count += hits.Users
		progress.wasted += hits.Wasted

		users = append(users, hits.Records...)
		if hits.Code == wire.TooMany {
			return users, i, ErrTooMany
		}
	}

	return users, step.failed, step.err
}

// pageAsHits returns a page of the users with an email or group as the response to a search.
func pageAsHits(page *wire.Message, limit uint64, shards int) *wire.Message {
	n := len(page.Records)
	hits := &wire.Message{Kind: wire.Hits, Shard: page.Shard, Records: page.Records, More: uint64(n) == limit}
	if n > 0 {
		hits.After = []byte(page.Records[n-1].ID)
	}
	if hits.More && page.Users*uint64(shards) > maxListed {
		hits.Code = wire.TooMany
	}

	return hits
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

// firstUnfinished returns the first shard that has users left to examine, or -1.
func firstUnfinished(progress *scan) int {
	for s, rest := range progress.shards {
		if !rest.done {
			return s
		}
	}

	return -1
}

// addMatch adds a user to a scan. It copies the texts, which share their memory with the whole frame.
func addMatch(progress *scan, user wire.Record, rank []byte) {
	for _, text := range [...]*string{&user.ID, &user.Name, &user.Email, &user.Attributes} {
		*text = strings.Clone(*text)
	}
	progress.best = append(progress.best, ranked{rank: rank, user: user})
	progress.count++
}

// firstRanked sorts matches, and keeps the first n. Two plans may have found the same one.
func firstRanked(matches []ranked, n int) []ranked {
	slices.SortFunc(matches, func(a, b ranked) int { return bytes.Compare(a.rank, b.rank) })
	matches = slices.CompactFunc(matches, func(a, b ranked) bool { return bytes.Equal(a.rank, b.rank) })

	return slices.Delete(matches, min(len(matches), n), len(matches))
}

// matchesThrough returns how many matches, which are sorted by storedRank, are in the shards up to and including s.
func matchesThrough(matches []ranked, s int) (n int) {
	for n < len(matches) && int(binary.BigEndian.Uint16(matches[n].rank)) <= s {
		n++
	}

	return n
}

// matchesUpTo returns how many sorted matches have at most some rank.
func matchesUpTo(matches []ranked, rank string) (n int) {
	for n < len(matches) && string(matches[n].rank) <= rank {
		n++
	}

	return n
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
	if s := firstUnfinished(&j.scan); s >= 0 { // only a scan without an order ends early
		page = page[:matchesThrough(page, s)]

		// A response for several shards does not say where the finished ones end.
		for _, r := range page {
			if rest := &j.scan.shards[binary.BigEndian.Uint16(r.rank)]; rest.done {
				rest.after = r.user.ID
			}
		}
		j.Result.Next = api.EncodeCursor(frontier(&j.scan))
	}

	expectsLookup := j.plan.field != "" && !j.query.Walk
	isInconclusive := len(page) == 0 && j.Result.Next != ""
	if expectsLookup && isInconclusive { // the caller would conclude that nobody has the value
		return nil, notVerifiedError(j.plan.field)
	}

	j.Result.Total += j.scan.count

	return page, nil
}

// setPage puts the first of some matches and of Job.lookedUp in the result of a job, with a cursor if there are more.
func setPage(j *Job, page []ranked) {
	q := j.query
	page = firstRanked(append(page, j.lookedUp...), int(q.Limit)+1)
	if len(page) > int(q.Limit) {
		page = page[:q.Limit]
		j.Result.Next = api.EncodeCursor(page[q.Limit-1].user.ID)
		if q.Search.Order != "" {
			j.Result.Next = api.EncodeRank(&q.Search, page[q.Limit-1].rank)
		}
	}

	listed := map[string]bool{}
	for _, r := range page {
		if !listed[r.user.ID] {
			j.Result.Users = append(j.Result.Users, r.user)
		}
		if q.Search.Order != "" { // only then can a user have two ranks
			listed[r.user.ID] = true
		}
	}
}

// storedRank returns bytes that compare like the places of users in a list without an order: two for the shard, and
// then the key. The empty id comes first.
func storedRank(l shard.Layout, id string) []byte {
	if id == "" {
		return nil
	}
	s, bucket := shard.ShardOf(l, id)

	return shard.AppendKey(binary.BigEndian.AppendUint16(nil, uint16(s)), bucket, id)
}
