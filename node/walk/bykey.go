package walk

import (
	"slices"
	"strings"

	"tandem/shard"
	"tandem/shard/search"
)

// endOfShard follows every user's position.
const endOfShard = "\xff\xff"

// The size of a batch of the walk by key, in index records.
const (
	firstBatch  = 32   // of each value, in the first batch
	batchGrowth = 4    // factor from one batch to the next
	maxBatch    = 4096 // of all values together; a batch does not grow beyond this
)

// keyWalk examines the users whom the chosen terms propose, shard by shard in the stored order.
type keyWalk struct {
	start  string      // the position at which it began in the first shard
	at     int         // the current shard, in IndexSearch.shards
	after  string      // the position up to which that has been examined
	readTo string      // ready has all further candidates up to this position
	ready  []candidate // sorted by position
	batch  int         // records of each value in the next read
	wasted int         // the work that counts against search.FilterBudget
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
	if w.readTo == endOfShard {
		if w.at == len(s.shards)-1 {
			s.isComplete = true
			return
		}
		w.at++
		w.after = ""
		s.hasAdvanced = true
	}

	var spans []span
	for _, term := range s.choice.chosen {
		access := s.choice.accesses[term]
		for _, r := range access.Ranges {
			spans = append(spans, newSpan(r, access.Index))
		}
	}

	// Read a batch of each span. The candidates are complete only up to the position that all spans have reached.
	var found []candidate
	w.readTo = endOfShard
	for _, rest := range spans {
		// The users of several values are in no order, so such a span is needed whole. Its limit is twice that of the
		// sample, because this shard may have more records than the sampled one.
		if rest.value == "" {
			found = readSpan(s, w.at, &rest, false, 2*search.MaxUnsorted(&s.task), found)
			s.isBroad = s.isBroad || (isUnread(&rest) && s.Err == nil)
			continue
		}

		rest.From = rest.value + w.after + "\x00" // just after the last examined user
		found = readSpan(s, w.at, &rest, false, w.batch, found)
		if isUnread(&rest) && s.Err == nil {
			w.readTo = min(w.readTo, found[len(found)-1].position)
		}
	}
	if w.readTo != endOfShard && batchGrowth*w.batch*len(spans) <= maxBatch {
		w.batch *= batchGrowth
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

	// A count need not read the users whose indexed value proves a match. A record of an email or a group has no value
	// that could.
	hasValue := s.indexes.slots[c.index] >= shard.NumIndexes
	if s.query.Count && hasValue && search.Proves(s.matcher, s.indexes.Fields[c.index], c.value) {
		for len(w.ready) > 0 && w.ready[0].index == c.index && w.ready[0].value == c.value {
			passCandidate(w)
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
	passCandidate(w)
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
		s.isPaused = s.isPaused || len(s.best) >= search.Quota(s.task.Limit, shareOfPage(s))
	}
}

// passCandidate moves a walk past its next candidate.
func passCandidate(w *keyWalk) {
	w.after = w.ready[0].position
	w.ready = w.ready[1:]
}

// shareOfPage returns this node's share of the users between the start of the page and the walk's position. The page
// begins in the frame's Shard. Other nodes have the shards since then that this frame lacks.
func shareOfPage(s *IndexSearch) float64 {
	const oneBucket = 1 / float64(numBuckets)

	w := &s.byKey
	own := max(covered(w), oneBucket)
	others := s.shards[w.at].Shard - int(s.frame.Shard) - w.at

	return own / (own + float64(others))
}
