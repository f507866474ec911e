package e2e

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"tandem/shard"
	"tandem/wire/api"
)

// keyedWrite is a write with an Idempotency-Key, and its first response.
type keyedWrite struct {
	method, path, body, key string
	first                   reply
}

// TestIdempotencyKeySurvivesLeaderAndGateway resends a write of every method after killing the leader and the gateway
// that handled it. Through a gateway that has never seen the keys, the backup returns the original responses and
// applies nothing.
func TestIdempotencyKeySurvivesLeaderAndGateway(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3).judged()
	layout, began := shard.Layout{Nodes: c.plan.Nodes, Shards: c.plan.Shards}, time.Now()
	writes := []keyedWrite{}
	write := func(status int, method, path, body string) reply {
		key := fmt.Sprint("key-", len(writes))
		first := c.eventually(status, method, path, body, "Idempotency-Key", key, "Content-Type", typeFor(method))
		writes = append(writes, keyedWrite{method, path, body, key, first})
		return first
	}
	id := write(201, "POST", "/api/user/", `{"name":"n","email":"e","group":1}`).user(t).ID
	write(200, "PUT", "/api/user/", `{"id":"`+id+`","group":2}`)
	write(200, "PATCH", "/api/user/"+id, `{"name":"m"}`)
	write(204, "DELETE", "/api/user/"+id, "")

	held, _ := shard.ShardOf(layout, id)
	c.settle()
	c.kill(shard.InitialView(layout, held).Leader)
	c.kill(c.plan.Nodes)
	c.client.CloseIdleConnections()
	c.start(c.plan.Nodes)

	again := func(w keyedWrite, status int) reply {
		got, err := c.retryUntil(status, w.method, w.path, w.body, "Idempotency-Key", w.key, "Content-Type", typeFor(w.method))
		if time.Since(began) >= shard.RememberFor && got.status != 0 && got.status < http.StatusInternalServerError {
			t.Skip("the idempotency keys expired, because this machine is too slow")
		}
		succeed(t, err)
		return got
	}
	for _, w := range writes {
		if got := again(w, w.first.status); got.body != w.first.body || got.header.Get("ETag") != w.first.header.Get("ETag") {
			t.Errorf("repeated %s: got %+v, want the first response %+v", w.method, got, w.first)
		}
	}
	other := writes[1]
	other.body = `{"id":"` + id + `","group":3}`
	again(other, http.StatusUnprocessableEntity)
	if users := c.count(); users != 0 {
		t.Errorf("got %d users, want 0, because the only one was deleted", users)
	}
}

func TestKeysAndStampsSurviveARestartOfAllNodes(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	newStamp := func() string {
		return c.must(200, "GET", "/livez", "", api.StampHeader, api.NoStamp).header.Get(api.StampHeader)
	}
	const path, update = "/api/user/13AE742", `{"id":"13AE742","group":2}`
	c.eventually(201, "POST", "/api/user/", ada, "Idempotency-Key", "create")

	// The stamp of a gateway whose clock has stood still: only its reading of the cluster's clock shows its age.
	stamp := newStamp()
	expiredReading := shard.NewStamp(nil, 0, shard.StampExpiry(stamp)-2*shard.StampLife)
	c.must(428, "DELETE", path, "", api.StampHeader, newStamp()+expiredReading)

	headers := []string{"Idempotency-Key", "update", api.StampHeader, stamp}
	send := func() (got reply) {
		for end := time.Now().Add(patience); got.status != 200 && got.status != 428; time.Sleep(10 * time.Millisecond) {
			if got, _ = c.ask("PUT", "/api/user/", update, headers...); time.Now().After(end) {
				t.Fatalf("got %d %s, want 200, or 428 once the stamp has expired", got.status, got.body)
			}
		}
		return got
	}
	send()
	tag := c.eventually(200, "GET", path, "").header.Get("ETag")

	c.killNodes()
	c.launchNodes()
	c.settle()
	c.eventually(200, "GET", path, "")

	c.must(428, "DELETE", path, "", api.StampHeader, newStamp()+expiredReading)
	again := send()
	if got := c.eventually(200, "GET", path, "").header.Get("ETag"); got != tag {
		t.Errorf("the repeated update got %d, and has changed the version from %s to %s", again.status, tag, got)
	}
}

// typeFor returns the Content-Type of a method's request bodies.
func typeFor(method string) string {
	if method == http.MethodPatch {
		return "application/merge-patch+json"
	}
	return "application/json"
}
