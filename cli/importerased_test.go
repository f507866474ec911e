package cli

import (
	"encoding/json/v2"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"tandem/gateway/rest"
	"tandem/shard"
	"tandem/wire/api"
)

var erasureLayout = shard.Layout{Shards: 8}

// withErasures returns the URL of a proxy that claims erasures, by shard, and that a shard is unavailable.
func (r *rig) withErasures(erasures map[int][]api.Erasure, unavailable int) string {
	gateway := rest.Routes(r.service)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		switch s, _ := strconv.Atoi(q.URL.Query().Get("shard")); {
		case q.URL.Path != api.ErasuresPath:
			gateway.ServeHTTP(w, q)
		case s == unavailable:
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			_ = json.MarshalWrite(w, api.ErasurePage{Shards: erasureLayout.Shards, Erasures: erasures[s]})
		}
	}))
	r.T.Cleanup(proxy.Close)

	return proxy.URL
}

func TestImportNeedsOnlyTheErasuresOfItsUsersShards(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)

	var clear, blocked []string // by whether shard 0 could have their erasures
	for i := 0; len(clear) < 2 || blocked == nil; i++ {
		id := fmt.Sprint("u", i)
		own, _ := shard.ShardOf(erasureLayout, id)
		inherited, _ := shard.ShardOf(erasureLayout, shard.ErasureHash(id))
		if own != 0 && inherited == 0 {
			blocked = append(blocked, id)
		} else if own != 0 {
			clear = append(clear, id)
		}
	}
	hash := shard.ErasureHash(clear[0])
	s, _ := shard.ShardOf(erasureLayout, hash)
	r.URL = r.withErasures(map[int][]api.Erasure{s: {{Hash: hash, Cluster: "other"}}}, 0)

	text := "id,name,email,group\n" + strings.Join([]string{clear[0], clear[1], blocked[0], ""}, ",n,e,1\n")
	r.expectImport(text, "--dry-run", "can overlook erased users", "2 valid, 1 rejected")
	r.expectImport(text, "", "line 2 rejected: the cluster has erased", "1 created", "--allow-erased does without",
		"resume with --first 4")
	r.expectImport(text, "--first=4 --allow-erased", "1 created")
}

func TestADryRunNeedsNoGateway(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.URL = r.behind(func(*http.Request) int { return http.StatusBadGateway })

	r.expectImport("name,email,group,old\nn,e,1,$2b$10$x", "--dry-run --attributes", "can overlook erased users",
		"private for all users: old", "1 valid")
}
