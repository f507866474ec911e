package walk

import (
	"slices"
	"strings"

	"tandem/shard"
	"tandem/shard/search"
)

// endOfShard follows every user's position.
const endOfShard = "\xff\xff"

// A batch of the walk by key has so many records of each value at first, and of all values together at most.
const (
	firstBatch = 32
	maxBatch   = 4096
)

// keyWalk examines the users whom the chosen terms propose, shard by shard in the stored order.
type keyWalk struct {
	start  string // the position at which it began in the first shard
	at     int    // the current shard, in IndexSearch.shards
	after  string // the position up to which that has been examined
	readTo string // ready has all further candidates up to this position
	ready  []candidate
	batch  int
	wasted int
}

// newKeyWalk returns a walk that begins after an id, unless that is "".
func newKeyWalk(l shard.Layout, id string) keyWalk {
	start := ""
	if id != "" {
		_, bucket := shard.ShardOf(l, id)
		start = string(shard.AppendKey(nil, bucket, id)[1:])
	}

	return keyWalk{start: start, after: start, readTo: start, batch: firstBatch}
}

// covered returns how many shards' worth of users a walk has passed.
func covered(w *keyWalk) float64 { return float64(w.at) + shareBefore(w.after) - shareBefore(w.start) }

// ReadByKey reads the next candidates in the stored order, in the next shard if the current one has ended.
func ReadByKey(s *IndexSearch) {
	w := &s.byKey
	if w.readTo == endOfShard && w.at+1 == len(s.shards) {
		s.isComplete = true
		return
	} else if w.readTo == endOfShard {
		w.at++
		w.after, s.hasAdvanced = "", true
	}

	var spans []span
	for _, term := range s.choice.chosen {
		access := s.choice.accesses[term]
		for _, r := range access.Ranges {
			spans = append(spans, newSpan(r, access.Index))
		}
	}

	var found []candidate
	w.readTo = endOfShard
	for _, rest := range spans {
		if rest.value == "" { // its users are in no order, so it is needed whole; this shard may have more than the sample
			found = readSpan(s, w.at, &rest, false, 2*search.MaxUnsorted(&s.task), found)
			s.isBroad = s.isBroad || (isUnread(&rest) && s.Err == nil)
			continue
		}

		rest.From = rest.value + w.after + "\x00"
		found = readSpan(s, w.at, &rest, false, w.batch, found)
		if isUnread(&rest) && s.Err == nil {
			w.readTo = min(w.readTo, found[len(found)-1].position)
		}
	}
	if w.readTo != endOfShard && 4*w.batch*len(spans) <= maxBatch {
		w.batch *= 4
	}

	// Several records can propose one user.
	found = slices.DeleteFunc(found, func(c candidate) bool { return c.position <= w.after || c.position > w.readTo })
	slices.SortFunc(found, func(a, b candidate) int { return strings.Compare(a.position, b.position) })
	w.ready = slices.CompactFunc(found, func(a, b candidate) bool { return a.position == b.position })
}

// ExamineByKey tests the next candidate in the stored order.
func ExamineByKey(s *IndexSearch) {
	w := &s.byKey
	c := &w.ready[0]

	// A record of an email or a group has no value that could prove a match.
	hasValue := s.indexes.slots[c.index] >= shard.NumIndexes
	if s.query.Count && hasValue && search.Proves(s.matcher, s.indexes.Fields[c.index], c.value) {
		for len(w.ready) > 0 && w.ready[0].index == c.index && w.ready[0].value == c.value {
			w.after, w.ready = w.ready[0].position, w.ready[1:]
			w.wasted++
			s.count++
		}
		s.hasAdvanced = true
		return
	}

	user, ok := readUser(s, c)
	if !ok {
		return
	}
	w.after, w.ready = c.position, w.ready[1:]
	s.hasAdvanced = true

	// The sender of a frame without a Set sorts the matches itself.
	sorts := s.query.Order != "" && len(s.frame.Set) > 0

	switch matches := search.Matches(s.matcher, &user); {
	case !matches:
		w.wasted += search.UserCost
	case s.query.Count:
		w.wasted += search.UserCost
		s.count++
	case sorts:
		w.wasted += search.UserCost // a later match may displace it
		keep(s, &user, s.matcher.Rank)
	default:
		keep(s, &user, nil)

		// The page begins in the frame's Shard. Other nodes have the shards since then that this frame lacks.
		own, others := max(covered(w), 1.0/256), s.shards[w.at].Shard-int(s.frame.Shard)-w.at
		s.isPaused = s.isPaused || len(s.best) >= search.Quota(s.task.Limit, own/(own+float64(others)))
	}
}
