package rest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/gateway/gatewaytest"
	"tandem/internal/host"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
)

// foreignStamp returns a stamp that another gateway of a rig's nodes issued some time ago.
func foreignStamp(r *rig, age time.Duration) string {
	then := host.Clock() - int64(age)
	clocks := router.AppendClocks(nil, r.service.Router, then)[1:]
	return shard.NewStamp(clocks, then, router.ClusterClock(r.service.Router, then))
}

func TestAWriteExpiresWithItsStamp(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	own := r.Must(200, "GET", "/livez", "", api.StampHeader, api.NoStamp).Header.Get(api.StampHeader)
	made := r.Must(201, "POST", "/api/user", ada, api.StampHeader, own)

	const path, line = "/api/user/13AE742", `{"op":"delete","user":{"id":"13AE742"}}`
	for _, stale := range []string{api.NoStamp, foreignStamp(r, shard.StampLife), strings.Repeat("x", 16)} {
		r.Must(428, "PATCH", path, `{"group":8}`, api.StampHeader, stale)
		r.Must(428, "POST", "/api/user/batch", line, api.StampHeader, stale)
		if r.Must(428, "DELETE", path, "", api.StampHeader, stale).Header.Get(api.StampHeader) == "" {
			t.Errorf("%s: got no fresh stamp", stale)
		}
		r.Must(304, "GET", path, "", api.StampHeader, stale, "If-None-Match", made.Header.Get("ETag"))
	}

	r.Must(400, "DELETE", path, "", api.StampHeader, "yesterday")
	if r.Must(204, "DELETE", path, "", api.StampHeader, foreignStamp(r, time.Second)).Header.Get(api.StampHeader) == "" {
		t.Error("an ageing stamp was not renewed")
	}
}

func TestAStampFixesTheExpiryOnTheClustersClock(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	stamp := foreignStamp(r, 0)
	r.Must(201, "POST", "/api/user", ada, api.StampHeader, stamp)
	m, expiry := writesSeen(r)[0], shard.StampExpiry(stamp)
	if m.Deadline > expiry || m.Earliest != expiry-shard.RememberFor {
		t.Errorf("the write may start from %d to %d, but its stamp expires at %d", m.Earliest, m.Deadline, expiry)
	}

	// All machines' clocks have stood still but one. The gateway first learns of that from a node's refusal.
	stamp = foreignStamp(r, 0)
	r.store.Leap(time.Minute)
	if got := r.Do("DELETE", "/api/user/13AE742", "", api.StampHeader, stamp); got.Status != 503 && got.Status != 428 {
		t.Errorf("got %d %s, want a refusal", got.Status, got.Body)
	}
	r.Must(428, "DELETE", "/api/user/13AE742", "", api.StampHeader, stamp)
}

// A gateway of v0.11.0 judges a stamp by its boot-time readings.
func TestAStampHasReadingsOfBothKinds(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)

	stamp := r.Must(200, "GET", "/livez", "", api.StampHeader, api.NoStamp).Header.Get(api.StampHeader)
	if shard.StampExpiry(stamp) == 0 {
		t.Errorf("%s has no reading of the cluster's clock", stamp)
	}

	now := host.Clock()
	if age, _ := shard.StampAge(stamp, router.AppendClocks(nil, r.service.Router, now), now); age >= shard.StampLife {
		t.Errorf("%s has no reading of a boot-time clock", stamp)
	}
}

func TestAGatewayWithoutNodesIssuesNoStamp(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	good := foreignStamp(r, 0)
	for _, n := range r.nodes {
		n.Stop()
	}

	cutOff := r.another(r.service.Router.Config, r.service.Router.Members)
	cutOff.Client = gatewaytest.Client{T: t, Handler: Routes(cutOff.service)}
	if got := cutOff.Must(503, "POST", "/api/user", ada, api.StampHeader, good).Header.Get(api.StampHeader); got != "" {
		t.Errorf("got the stamp %s, which no other gateway accepts", got)
	}
}

func TestABatchWithAKeyIsAppliedOnce(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	post := func(status int, ids ...string) []string {
		body := ""
		for _, id := range ids {
			body += `{"op":"create","user":{"id":"` + id + `","name":"n","email":"e","group":1}}` + "\n"
		}
		return strings.Fields(r.Must(status, "POST", "/api/user/batch", body, "Idempotency-Key", "k").Body)
	}

	post(400, "a", "b", "a")
	if first, again := post(200, "a", "b"), post(200, "b"); !slices.Equal(first[1:], again) {
		t.Errorf("got %q, and then %q", first, again)
	}
}

func TestAnIncrementThatInvitesARepeatMustSurviveIt(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user", withAttributes("a", `{"n":0}`))
	const user, path, batch, key = `{"id":"a","increment":{"attributes.n":1}}`, "/api/user/a", "/api/user/batch", "Idempotency-Key"

	for _, url := range []string{"/api/user", "/api/user/", path, where("a", "attributes.n=0")} {
		for _, headers := range [][]string{nil, {"If-Match", "*"}, {"If-None-Match", `"1-1"`}, {api.StampHeader, foreignStamp(r, 0)}} {
			if got := r.Must(422, "PUT", url, user, headers...).Body; !strings.Contains(got, "PATCH") {
				t.Errorf("%s with %q: got %s, want advice to use PATCH", url, headers, got)
			}
		}
	}
	r.mustHave("a", `{"n":0}`)

	lines := lineOf("create", put("b")) + "\n" + lineOf("update", user)
	for _, w := range [][3]string{{"PUT", path, user}, {"PATCH", path, user}, {"POST", batch, lines}} {
		stamp := r.Must(428, w[0], w[1], w[2], key, w[0], "If-Match", "*").Header.Get(api.StampHeader)
		r.Must(404, "GET", "/api/user/b", "")
		for range 2 {
			r.Must(200, w[0], w[1], w[2], key, w[0], api.StampHeader, stamp)
		}
	}
	r.mustHave("a", `{"n":3}`)

	etag := func() string { return r.Must(200, "GET", path, "").Header.Get("ETag") }
	r.Must(200, "PUT", path, user, "If-Match", etag())
	r.Must(200, "PATCH", path, user, "If-Match", etag(), key, "1")
	r.Must(200, "POST", batch, fmt.Sprintf(`{"op":"update","user":%s,"if_match":%q}`, user, etag()), key, "2")
	r.Must(200, "PUT", path, `{"add":{"attributes.l":[1]},"remove":{"attributes.l":[2]},"increment":{}}`, key, "3")
	r.mustHave("a", `{"n":6,"l":[1]}`)
}
