package router

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
	"tandem/wire/host"
)

const (
	framesPerNode = 2      // in flight for one scan
	minFrameUsers = 256    // with fewer, a small page could need many frames
	maxIndexed    = 10_000 // beyond that, the nodes scan faster than they send an index's users here

	// scanPatience replaces Caller.Round for a scan with its own deadline, which need not hurry away from a slow node.
	scanPatience = 3 * time.Second
)

// ErrNoSearch means that a node's protocol version cannot carry a query.
var ErrNoSearch = errors.New("no search")

var errScanUnfinished = errors.New("the scan did not reach the last user in time")

func withoutSearchError(node string) error {
	return classified{fmt.Errorf("%s runs a release without this search, so the nodes must be upgraded first", node),
		[]error{ErrNoSearch}}
}

// scan is how far a query has examined the users. They have a fixed order in each shard, and each response says how far
// it got. So no user is skipped or repeated, even if the next part comes from another replica or source.
type scan struct {
	after []string // by shard: the id of the last user examined
	done  []bool   // by shard
	count uint64
	best  []ranked // the first matches so far, in order: at most a page and one more
}

type ranked struct {
	rank []byte
	user wire.Record
}

// readScan serves a query by examining all users, or those that an index finds. It first counts them, which finds a
// node that can serve each shard. Nodes work only on the frame at hand, so a scan ends when its frames stop.
func readScan(router *Router, j *job) error {
	q, patience := j.query, j.Round
	costs := []Cost{CostList, CostPage}
	if api.MayScanAll(q) && j.source == FromScan {
		costs, patience = []Cost{CostScan}, scanPatience
	}
	for _, cost := range costs {
		if err := admitQuery(j, cost); err != nil {
			return err
		}
	}

	counts, err := CountAll(router, j.indexed, j.excluded, j.turn, min(j.end, host.Clock()+int64(patience)))
	endQueryPhase(j, PhaseCounts)
	if err != nil {
		return err
	} else if j.source == FromIndex && counts.Total > maxIndexed {
		return errUnsuitable
	}
	defer endQueryPhase(j, PhasePages)
	j.NodesTouched = counts.NodesTouched
	startScan(router.Layout, j, counts)

	needsAll := q.Search.Count || q.Search.Order != ""
	due := j.Began + int64(j.Round/3)
	if api.MayScanAll(q) && j.source == FromScan {
		counts.nodes = shard.Spread(counts.nodes, router.Views.Load().Views, j.excluded.rejected)
	}

	for parallel := needsAll; ; parallel = api.MayScanAll(q) {
		frames := planScan(j, counts.nodes, parallel)
		mayEnd := !api.MayScanAll(q) && frontier(&j.scan) != q.After // a short page keeps the ordinary deadline
		if len(frames) == 0 || (mayEnd && host.Clock() >= due) {
			break
		}
		if host.Clock() >= j.end || host.IsClosed(j.Cancel) {
			return FailureError(true, errScanUnfinished)
		}

		left := time.Duration(j.end - host.Clock())
		responses, failed, err := queryNodes(router, frames, min(patience, left))
		for i := 0; i < len(responses) && err == nil; i++ {
			failed, err = i, addHits(router, j, frames[i], responses[i])
		}
		if err != nil && mayEnd && !IsFinal(err) {
			break // the next page continues at another node
		} else if err != nil {
			return retryWithout(router, j, frames[failed], err)
		}
	}

	finishScan(router.Layout, j)
	if j.field != "" && len(j.Users) == 0 && j.Next != "" && !q.Walk {
		return notVerifiedError(j.field) // the caller expects a lookup, and would conclude that nobody has the value
	}

	return nil
}

// startScan marks the shards that need not be examined. It keeps the progress of earlier attempts.
func startScan(l shard.Layout, j *job, counts ShardCounts) {
	first := 0
	if j.query.After != "" {
		first, _ = shard.ShardOf(l, j.query.After)
	}
	if j.done == nil {
		j.after, j.done = make([]string, l.Shards), make([]bool, l.Shards)
		j.after[first] = j.query.After
	}

	for s := range j.done {
		hasNone := j.source == FromIndex && counts.counts[s] == 0
		j.done[s] = j.done[s] || s < first || hasNone
	}
}

// planScan returns the next frames of a scan, or none if it is complete. nodes has the node for each shard.
func planScan(j *job, nodes []int, parallel bool) (frames []NodeFrame) {
	q := j.query
	selection := wire.Selection(q.Search)
	selection.Terms = j.terms

	// Users are stored in hash order. So each frame of matches about halves the share of users that pass this bound.
	if selection.Order != "" && len(j.best) > int(q.Limit) {
		selection.Below = j.best[q.Limit].rank
	}

	var busy [shard.MaxNodes]int
	for s, node := range nodes {
		if j.done[s] || busy[node] == framesPerNode {
			continue
		}
		busy[node]++

		room := max(int(q.Limit), minFrameUsers)
		if selection.Order == "" && !selection.Count {
			earlier := sort.Search(len(j.best), func(i int) bool { return int(binary.BigEndian.Uint16(j.best[i].rank)) > s })
			room = int(q.Limit) - earlier
		}
		if room <= 0 || (len(frames) > 0 && !parallel) {
			break
		}

		m := newQuery(wire.Search, wire.Search, q.Filter)
		m.Selection = &selection
		if j.source == FromIndex {
			m, room = newQuery(wire.List, wire.ListBy, j.indexed), minFrameUsers
		} else if !api.MayScanAll(q) {
			m.Query = (*wire.Query)(&q.Simple)
		}
		m.Shard, m.Limit = uint64(s), uint64(room)
		m.After = []byte(j.after[s])
		frames = append(frames, NodeFrame{node: node, message: m})
	}

	return frames
}

// addHits advances a scan by the response to a frame.
func addHits(router *Router, j *job, f NodeFrame, hits *wire.Message) error {
	m, n := f.message, uint64(len(hits.Records))
	if m.Kind == wire.ListBy && hits.Kind == wire.Page {
		hits = &wire.Message{Kind: wire.Hits, Shard: hits.Shard, Records: hits.Records, More: n == m.Limit}
		if n > 0 {
			hits.After = []byte(hits.Records[n-1].ID)
		}
	}

	lacksCursor := len(hits.After) == 0 && (hits.More || n > 0)
	if hits.Kind != wire.Hits || hits.Shard != m.Shard || n > m.Limit || lacksCursor {
		return fmt.Errorf("%s did not return the requested search results", router.Views.Load().Nodes[f.node].Name)
	}
	j.after[m.Shard], j.done[m.Shard] = cmp.Or(string(hits.After), j.after[m.Shard]), !hits.More
	j.count += hits.Users

	q := j.query.Search
	q.Terms = j.terms
	matcher := search.NewMatcher(&q)
	for _, user := range hits.Records {
		if !search.Matches(matcher, (*shard.Record)(&user)) {
			continue
		}
		j.count++

		// The texts share their memory with the whole frame.
		for _, text := range [...]*string{&user.ID, &user.Name, &user.Email, &user.Attributes} {
			*text = strings.Clone(*text)
		}
		rank := bytes.Clone(matcher.Rank)
		if q.Order == "" {
			rank = storedRank(router.Layout, user.ID)
		}
		j.best = append(j.best, ranked{rank, user})
	}

	slices.SortFunc(j.best, func(a, b ranked) int { return bytes.Compare(a.rank, b.rank) })
	j.best = slices.Delete(j.best, min(len(j.best), int(j.query.Limit)+1), len(j.best))

	return nil
}

// frontier returns the id of the user up to whom all have been examined.
func frontier(progress *scan) (id string) {
	for s, done := range progress.done {
		id = cmp.Or(progress.after[s], id)
		if !done {
			break
		}
	}

	return id
}

// finishScan sets the result of a job from its scan.
func finishScan(l shard.Layout, j *job) {
	q, page := j.query, j.best
	if slices.Contains(j.done, false) {
		last := frontier(&j.scan)
		reached := storedRank(l, last)
		page = slices.DeleteFunc(page, func(r ranked) bool { return bytes.Compare(r.rank, reached) > 0 })
		j.Next = api.EncodeCursor(last)
	}

	if len(page) > int(q.Limit) {
		page = page[:q.Limit]
		j.Next = api.EncodeCursor(page[q.Limit-1].user.ID)
		if q.Search.Order != "" {
			j.Next = api.EncodeRank(&q.Search, page[q.Limit-1].rank)
		}
	}

	j.Total = j.count
	for _, r := range page {
		j.Users = append(j.Users, r.user)
	}
}

// storedRank returns bytes that compare like the places of users in a list without an order. The empty id comes first.
func storedRank(l shard.Layout, id string) []byte {
	if id == "" {
		return nil
	}
	s, bucket := shard.ShardOf(l, id)

	return shard.AppendKey(binary.BigEndian.AppendUint16(nil, uint16(s)), bucket, id)
}
