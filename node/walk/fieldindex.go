package walk

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

// A search by a field index is admitted as cheap work. So all shards together may read only about maxSpare candidates
// beyond those that they return, which is also the limit of a search within a group. With many shards, each still gets
// minSpare.
const (
	maxSpare = 10_000
	minSpare = 100
)

// yieldAfter is like yieldEvery, in records or users.
const yieldAfter = 128

// ErrBroad means that a field index does not narrow a search down enough, so that a scan must serve it.
var ErrBroad = errors.New("the index has too many candidates")

// IndexSearch is a search frame that names a field index.
type IndexSearch struct {
	Scan    store.Scan
	Slot    shard.Index
	Query   *search.Query
	Matcher *search.Matcher
	Ranges  []search.Range // from search.Ranges; those that are still unread
	After   []byte         // as in the frame: a rank if search.IsRanked, otherwise an id
	Limit   int
	Sparse  bool // the index lacks the users without a value

	spare   int // this shard's share of maxSpare
	records int // read so far, in ranges that must be read whole
}

// candidate is a user whom an index proposes.
type candidate struct {
	key   []byte
	place []byte // in the response: the user's rank, or else its key
	value string // the index value under which it was found
}

// SearchIndex is like SearchPage, but examines only the users whom an index proposes (rule R109). If the query is
// ordered by the index's field, it returns the first users in that order.
func SearchIndex(l shard.Layout, s IndexSearch) (wire.Message, error) {
	hits := wire.Message{Kind: wire.Hits}
	q := s.Query
	s.spare = max(minSpare, maxSpare/l.Shards)

	// Only records with a rank are stored in the response's order. All others must be read in one batch.
	batch := math.MaxInt
	var start []byte // the place after which the response begins
	unrankedFollow := false
	if search.IsRanked(q) {
		q.Above = []byte(max(string(q.Above), string(s.After)))
		start = q.Above
		s.Ranges, unrankedFollow = search.InBounds(s.Ranges, q)
		if string(start) < search.FirstUnranked {
			batch = s.Limit
		}
	} else if len(s.After) > 0 {
		_, bucket := shard.ShardOf(l, string(s.After))
		start = shard.AppendKey(nil, bucket, string(s.After))
	}

	wantsValueless := len(s.Ranges) > 0 && s.Ranges[len(s.Ranges)-1].To > search.FirstUnranked
	if s.Sparse && wantsValueless { // only a scan finds them (rule R111)
		return hits, ErrBroad
	}

	size, wasted := 0, 0
	for ; len(s.Ranges) > 0; batch *= 2 {
		candidates, err := readCandidates(&s, start, batch)
		if err != nil {
			return hits, err
		}

		for n, c := range sortCandidates(candidates) {
			if n%yieldAfter == yieldAfter-1 {
				runtime.Gosched()
			}
			if q.Count && search.Proves(s.Matcher, q.Index, c.value) {
				hits.Users++
				continue
			}

			user, err := readCandidate(s.Scan, c.key)
			if err != nil {
				return hits, err
			}
			hits.After = []byte(user.ID)
			if search.IsRanked(q) {
				hits.After = c.place
			}

			switch {
			case !search.Matches(s.Matcher, &user):
				wasted++
			case q.Count:
				hits.Users++
			default:
				hits.Records = append(hits.Records, wire.Record(user))
				size += bus.EntryOverhead + len(user.ID) + shard.RecordText(&user)
			}

			if wasted > s.spare {
				return hits, ErrBroad
			}
			if len(hits.Records) == s.Limit || size >= wire.PageBytes {
				hits.More = true
				return hits, nil
			}
		}
	}

	if unrankedFollow {
		hits.More, hits.After = true, []byte(search.FirstUnranked)
	}

	return hits, nil
}

// readCandidates takes records off s.Ranges until it has about batch users whose place follows start. It never stops
// among the records of one value, because those are not in the order of their ids.
func readCandidates(s *IndexSearch, start []byte, batch int) (found []candidate, err error) {
	q := s.Query
	isRanked := search.IsRanked(q)
	backward := isRanked && q.Descending
	value := ""

	for ; len(s.Ranges) > 0; s.Ranges = withoutFirst(s.Ranges, backward) {
		r := &s.Ranges[0]
		if backward {
			r = &s.Ranges[len(s.Ranges)-1]
		}

		// The records of one value are in the order of a list. So it can seek to its start, and needs only as many as
		// will either fill the frame or end it with ErrBroad.
		enough := math.MaxInt
		isInListOrder := q.Order == "" && !q.Count && *r == search.Only(r.From)
		if isInListOrder {
			r.From += string(start[min(1, len(start)):])
			enough = len(found) + s.Limit + s.spare
		}

		w := store.WalkIndex(s.Scan, s.Slot, firstOf(*r, backward), backward)
		for len(found) < enough && store.Advance(&w) {
			record, inIndex := store.IndexRecord(w.Key, s.Slot)
			if !inIndex || string(record) < r.From || string(record) >= r.To {
				break
			}

			next := record[:search.IndexValueLen(record)]
			key := store.UserKeyOf(record, next)
			id, isUser := shard.KeyID(key)
			if !isUser {
				return nil, fmt.Errorf("%w: a record is malformed", store.ErrIndex)
			}

			if string(next) != value {
				value = string(next)
				if len(found) >= batch {
					*r = remainder(*r, value, backward)
					return found, nil
				}
			}

			if !isInListOrder {
				s.records++
			}
			if s.records > s.Limit+s.spare {
				return nil, ErrBroad
			}
			if len(found)%yieldAfter == yieldAfter-1 {
				runtime.Gosched()
			}

			c := candidate{key: key, place: key, value: value}
			if isRanked {
				c.place = search.IndexRank(value, id, q.Descending)
			}
			isBeyond := isRanked && len(q.Below) > 0 && bytes.Compare(c.place, q.Below) >= 0
			if bytes.Compare(c.place, start) > 0 && !isBeyond {
				found = append(found, c)
			}
		}
		if w.Err != nil {
			return nil, w.Err
		}
	}

	return found, nil
}

// firstOf returns where the walk over a range starts. No record equals its To.
func firstOf(r search.Range, backward bool) string {
	if backward {
		return r.To
	}

	return r.From
}

// withoutFirst removes the range that is read first.
func withoutFirst(ranges []search.Range, backward bool) []search.Range {
	if backward {
		return ranges[:len(ranges)-1]
	}

	return ranges[1:]
}

// remainder returns what is left of a range when reading reaches the first record of a value.
func remainder(r search.Range, value string, backward bool) search.Range {
	if backward {
		r.To = search.Only(value).To
	} else {
		r.From = value
	}

	return r
}

// sortCandidates puts candidates in the order of the response. A user with several elements is proposed only once.
func sortCandidates(candidates []candidate) []candidate {
	slices.SortFunc(candidates, func(a, b candidate) int { return bytes.Compare(a.place, b.place) })

	return slices.CompactFunc(candidates, func(a, b candidate) bool { return bytes.Equal(a.place, b.place) })
}

// readCandidate reads the user with a key that an index has proposed.
func readCandidate(scan store.Scan, key []byte) (shard.Record, error) {
	id, _ := shard.KeyID(key)
	value, err := store.GetFrom(scan, key)
	if err != nil {
		return shard.Record{}, err
	}
	if value == nil {
		return shard.Record{}, fmt.Errorf("%w: the index record of the user %s is outdated", store.ErrIndex, id)
	}

	user, err := store.DecodeValue(value)
	user.ID = id

	return user, err
}
