package router

import (
	"bytes"
	"encoding/binary"
	"slices"

	"tandem/shard"
	"tandem/wire/api"
)

// ranked is a user who matches a query.
type ranked struct {
	rank []byte // compares like the user's place in the list: from search.Matcher, or from storedRank without an order
	user shard.Record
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

// setPage puts the first of some matches and of Job.lookedUp in the result of a job, with a cursor if there are more.
func setPage(j *Job, page []ranked) {
	q := j.query
	page = firstRanked(append(page, j.lookedUp...), int(q.Limit)+1) // one more shows that there is a next page
	if len(page) > int(q.Limit) {
		page = page[:q.Limit]
		last := &page[len(page)-1]
		if q.Search.Order == "" {
			j.Result.Next = api.EncodeCursor(last.user.ID)
		} else {
			j.Result.Next = api.EncodeRank(&q.Search, last.rank)
		}
	}

	// A user who has moved in the order during the search is listed only at the first place.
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
