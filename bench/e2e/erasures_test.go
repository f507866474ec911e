package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"tandem/shard"
	"tandem/wire/api"
)

// erasedHashes returns the hashes in the erasures of all shards, sorted and each once. A request that is repeated, also
// by the gateway after a stall, logs another erasure with the same hash.
func (c *testCluster) erasedHashes() (hashes []string) {
	c.t.Helper()
	for s := range c.plan.Shards {
		for after := "0.0"; after != ""; {
			var page api.ErasurePage
			body := c.eventually(200, "GET", fmt.Sprintf("%s?shard=%d&after=%s", api.ErasuresPath, s, after), "").body
			succeed(c.t, json.Unmarshal([]byte(body), &page))

			after = ""
			if len(page.Erasures) > 0 { // one at a time, to test the cursor
				e := page.Erasures[0]
				hashes, after = append(hashes, e.Hash), fmt.Sprint(e.Epoch, ".", e.LSN)
			}
		}
	}
	slices.Sort(hashes)

	return slices.Compact(hashes)
}

func TestErasuresOutlastSweepsAndRepairs(t *testing.T) {
	t.Parallel()
	c := startSmall(t, 3)
	c.expectTandem("index create email --unique", 0)

	var want []string
	for i := range 30 {
		id := fmt.Sprint("u", i)
		if i%3 > 0 { // the others never existed
			c.eventually(201, "POST", "/api/user", account(id, id+"@example.org", ""))
		}
		c.eventually(204, "PUT", api.ErasuresPath+"/"+id, "")
		c.eventually(404, "GET", "/api/user/"+id, "")
		want = append(want, shard.ErasureHash(id))
	}
	slices.Sort(want)
	c.eventually(204, "PUT", api.ErasuresPath+"/u2", "") // a repeat
	c.eventually(201, "POST", "/api/user", account("u1", "u2@example.org", ""))
	for _, query := range []string{"shard=6", "shard=x", "after=1", "after=1.2x"} {
		c.must(400, "GET", api.ErasuresPath+"?"+query, "")
	}

	// A purge sweeps the reservations. The node that is then rebuilt has the only copy of its shards with db-1.
	c.expectPurge(0)
	c.kill(0)
	c.wipe(0)
	c.start(0)
	c.settle()
	c.kill(1)

	if got := c.erasedHashes(); !slices.Equal(got, want) {
		t.Errorf("got the erasures %v, want %v", got, want)
	}
	c.expectBody(200, `"u1"`, "GET", "/api/user", "")
	if n := c.count(); n != 1 {
		t.Errorf("got %d users, want only the one who took an erased id", n)
	}
}

// isErasedEvent reports whether a line of the feed has values that one of the cluster's erasures covers.
func (c *testCluster) isErasedEvent(text string) bool {
	line, err := api.DecodeFeedLine([]byte(text))
	succeed(c.t, err)

	var later api.ErasurePage
	path := fmt.Sprintf("%s?shard=%d&after=%d.%d", api.ErasuresPath, line.Shard, line.Epoch, line.LSN)
	succeed(c.t, json.Unmarshal([]byte(c.eventually(200, "GET", path, "").body), &later))

	return line.Op != api.OpDelete &&
		slices.ContainsFunc(later.Erasures, func(e api.Erasure) bool { return e.Hash == shard.ErasureHash(line.User.ID) })
}
