package httpapi

import (
	"cmp"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"tandem/shard"
	"tandem/wire/api"
)

// erasureReaders is for how many shards ReadErasures asks at a time.
const erasureReaders = 8

// EraseUser deletes a user, if it exists, and records that its versions so far must never be restored. It needs the
// admin role.
func EraseUser(c Client, id string) error {
	path := api.ErasuresPath + "/" + url.PathEscape(id)
	_, err := send(c, request{method: http.MethodPut, path: path, success: http.StatusNoContent})

	return err
}

// AddErasures has a cluster inherit erasures, each of which must name the cluster that made it.
func AddErasures(c Client, erasures []api.Erasure) error {
	for part := range slices.Chunk(erasures, api.MaxErasures) {
		_, err := send(c, request{method: http.MethodPost, path: api.ErasuresPath, body: part, success: http.StatusNoContent})
		if err != nil {
			return err
		}
	}

	return nil
}

// EndOf returns the position after which to read the erasures that follow a page, or from if the page is empty. That of
// its last erasure would not do, because an inherited one has another cluster's.
func EndOf(page api.ErasurePage, from shard.Position) shard.Position {
	if n := len(page.Erasures); n > 0 { // a gateway of v0.11.0 gives no end, and has only its own erasures
		from = shard.Position{Epoch: page.Erasures[n-1].Epoch, LSN: page.Erasures[n-1].LSN}
		_, _ = fmt.Sscanf(page.End, "%d.%d", &from.Epoch, &from.LSN)
	}

	return from
}

// ReadErasures returns the erasures that follow a position in each of some shards, as one page for each shard. Its
// Erasures include the inherited ones. After an error, the pages have what was read until then.
func ReadErasures(c Client, after map[int]shard.Position) (map[int]api.ErasurePage, error) {
	shards := slices.Sorted(maps.Keys(after))
	pages := make([]api.ErasurePage, len(shards))
	errs := make([]error, len(shards))

	var readers sync.WaitGroup // not an errgroup, whose module every application would then link
	running := make(chan struct{}, erasureReaders)
	for i, s := range shards {
		running <- struct{}{}
		readers.Go(func() {
			defer func() { <-running }()

			query := erasuresQuery(s, after[s])
			for {
				var next string
				got, err := send(c, request{method: http.MethodGet, path: api.ErasuresPath + "?" + query.Encode()})
				if err == nil {
					next, err = joinErasures(&pages[i], got.body)
				}
				if next == "" {
					errs[i] = err
					return
				}
				query.Set("after", next)
			}
		})
	}
	readers.Wait()

	found := map[int]api.ErasurePage{}
	for i, page := range pages {
		if page.Shards > 0 {
			found[shards[i]] = page
		}
	}

	return found, cmp.Or(errs...)
}

// erasuresQuery returns the query for the first page of a shard's erasures that follow a position.
func erasuresQuery(s int, after shard.Position) url.Values {
	query := url.Values{"shard": {fmt.Sprint(s)}}
	if after != (shard.Position{}) {
		query.Set("after", fmt.Sprintf("%d.%d", after.Epoch, after.LSN))
	}

	return query
}

// joinErasures adds the page in a response to the earlier ones of its shard. It returns where the next page starts, or
// "" after the last.
func joinErasures(all *api.ErasurePage, body []byte) (next string, _ error) {
	var page api.ErasurePage
	if json.Unmarshal(body, &page) != nil || page.Shards <= 0 || page.Shards > shard.MaxShards {
		return "", errNotGateway
	}
	if all.Shards > 0 && page.Incarnation != all.Incarnation {
		return "", errors.New("the gateway has changed its cluster")
	}
	all.Incarnation, all.Shards = page.Incarnation, page.Shards
	all.Erasures = append(append(all.Erasures, page.Inherited...), page.Erasures...)
	all.End = cmp.Or(page.End, all.End)

	return page.Next, nil
}
