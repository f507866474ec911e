package router

import (
	"errors"
	"fmt"
	"time"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/host"
)

// ErrNoSearch means that a node's protocol version has no search.
var ErrNoSearch = errors.New("no search")

func withoutSearchError(node string) error {
	return classified{fmt.Errorf("%s runs a release without search, so the nodes must be upgraded first", node),
		[]error{ErrNoSearch}}
}

// SearchPage is a page of a search, as far as it has been read.
type SearchPage struct {
	Users []wire.Record
	After string // the last user that was examined, after which the search continues; "" before the first
	Done  bool   // all users have been examined
}

// Search continues a page at the nodes that supplied the counts, one shard after another. It stops when the page is
// full or complete, or at the time until if the page has advanced from q.After. Users have a fixed order, and each
// response says how far it got, so no user is skipped or repeated even if the next part comes from the other replica.
//
// After an error, the returned page is still valid, and the frame is the one that failed.
func Search(router *Router, q *api.ListQuery, page SearchPage, c ShardCounts, until, deadline int64) (
	SearchPage, NodeFrame, error) {
	s, after := 0, page.After
	if after != "" {
		s, _ = shard.ShardOf(router.Layout, after)
	}

	for s < router.Layout.Shards {
		room := q.Limit - uint64(len(page.Users))
		isPageDue := host.Clock() >= until && page.After != q.After
		if room == 0 || isPageDue {
			return page, NodeFrame{}, nil
		}

		m := newQuery(wire.Search, wire.Search, q.Filter)
		m.Shard, m.Query = uint64(s), (*wire.Query)(&q.Search)
		m.After, m.Limit = []byte(after), room
		frame := NodeFrame{node: c.nodes[s], message: m}

		responses, _, err := queryNodes(router, []NodeFrame{frame}, time.Duration(deadline-host.Clock()))
		if err != nil {
			return page, frame, err
		}

		hits := responses[0]
		advanced := len(hits.After) > 0
		lacksCursor := !advanced && (hits.More || len(hits.Records) > 0)
		if hits.Kind != wire.Hits || hits.Shard != m.Shard || uint64(len(hits.Records)) > room || lacksCursor {
			node := router.Views.Load().Nodes[frame.node].Name
			return page, frame, fmt.Errorf("%s did not return the requested search results", node)
		}

		page.Users = append(page.Users, hits.Records...)
		if advanced {
			page.After = string(hits.After)
		}

		after = page.After
		if !hits.More {
			s, after = s+1, ""
		}
	}

	page.Done = true
	return page, NodeFrame{}, nil
}
