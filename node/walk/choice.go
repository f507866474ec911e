package walk

import (
	"slices"

	"tandem/shard/search"
)

const (
	firstSample  = 32 // records of each range
	sampleGrowth = 4  // factor from the cost that a term is known to have to the size of its next sample

	// fairBuckets is how many buckets a sample of one value must cover, so that its density tells the value's size.
	fairBuckets = 4
)

// choice finds the terms whose indexes propose the fewest users. Ids are hashed, so one shard is a fair sample, and no
// statistics are needed. Only the terms that seem cheapest are sampled further, so that a broad one costs little.
type choice struct {
	accesses []search.Access // by term, as are the next two
	costs    []int           // records and seeks in one shard; a lower bound unless the term isKnown
	isKnown  []bool

	chosen    []int // the terms that seem cheapest
	cost      int   // of the chosen terms, or search.Unusable
	isSettled bool  // no other terms can be cheaper
}

// newChoice returns the choice before any sample, when a term costs one seek for each of its ranges.
func newChoice(terms []search.Term, accesses []search.Access) choice {
	c := choice{accesses: accesses, costs: slices.Repeat([]int{search.Unusable}, len(terms)),
		isKnown: make([]bool, len(terms))}
	for i, access := range accesses {
		if access.Index != search.NoIndex {
			c.costs[i] = len(access.Ranges)
		}
	}
	c.chosen, c.cost = search.Cheapest(terms, c.costs)
	c.isSettled = c.cost == search.Unusable

	return c
}

// Sample reads more records of the chosen terms, and chooses again.
func Sample(s *IndexSearch) {
	c := &s.choice
	var found []candidate

	for _, term := range c.chosen {
		if c.isKnown[term] {
			continue
		}

		access := c.accesses[term]
		most := search.MaxUnsorted(&s.task)
		n := min(max(sampleGrowth*c.costs[term], firstSample), most)
		c.costs[term] = len(access.Ranges)
		c.isKnown[term] = true

		for _, r := range access.Ranges {
			rest := newSpan(r, access.Index)
			found = readSpan(s, 0, &rest, false, n, found[:0])

			switch size := len(found); {
			case s.Err != nil:
				c.isKnown[term] = false
				return
			case !isUnread(&rest): // the sample is the whole range
				c.costs[term] += size
			case rest.value != "" && (n == most || found[size-1].position[0] >= fairBuckets):
				// The users of one value are in the order of their buckets, so the sample's reach tells their number.
				c.costs[term] += int(float64(size) / shareBefore(found[size-1].position))
			case n == most: // several values, with too many users to sort
				c.costs[term] += search.Unusable
			default: // only a lower bound
				c.costs[term] += size
				c.isKnown[term] = false
			}
		}
	}

	c.chosen, c.cost = search.Cheapest(s.query.Terms, c.costs)
	c.isSettled = true
	for _, term := range c.chosen {
		c.isSettled = c.isSettled && c.isKnown[term]
	}
}

// shareBefore returns about what share of a shard's users precede a position.
func shareBefore(position string) float64 {
	if position == "" {
		return 0
	}

	bucket := position[0]

	return (float64(bucket) + 0.5) / float64(numBuckets) // on average, a position is in the middle of its bucket
}
