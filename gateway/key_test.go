package main

import (
	"strings"
	"testing"
)

// TestWritesWithAKey: what comes again is done once and answered as it was, at another gateway, too; another write with
// the key is refused.
func TestWritesWithAKey(t *testing.T) {
	r := newRig(t, ample, ample/2)
	key := []string{"Idempotency-Key", `"8e03978e-40d5-43e8-bc93-6894a57f9324"`}
	made := r.must(201, "POST", "/api/user/", ada, key...)
	changed := r.must(200, "PUT", "/api/user/", `{"id":"13AE742","group":8}`, "Idempotency-Key", "other")
	for _, again := range []result{r.must(201, "POST", "/api/user/", ada, key...),
		r.must(201, "POST", "/api/user/", ada, "Idempotency-Key", strings.Trim(key[1], `"`))} {
		if again.body != made.body || again.header.Get("ETag") != made.header.Get("ETag") ||
			again.header.Get("Location") != made.header.Get("Location") {
			t.Errorf("%q %v, before %q %v", again.body, again.header, made.body, made.header)
		}
	}
	if again := r.must(200, "PATCH", "/api/user/13AE742", `{"group":8}`, "Idempotency-Key", "other"); again.header.Get("ETag") !=
		changed.header.Get("ETag") {
		t.Errorf("%v, before %v", again.header, changed.header)
	}
	r.must(422, "DELETE", "/api/user/13AE742", "", key...)
	nameless := `{"name":"n","email":"e","group":1}`
	first, second := r.must(201, "POST", "/api/user/", nameless, key...), r.must(201, "POST", "/api/user/", nameless, key...)
	third := r.must(201, "POST", "/api/user/", nameless, "Idempotency-Key", "another")
	if first.body != second.body || first.body == third.body {
		t.Errorf("%s %s %s", first.body, second.body, third.body)
	}
	r.must(204, "DELETE", "/api/user/13AE742", "", "Idempotency-Key", "gone")
	r.must(204, "DELETE", "/api/user/13AE742", "", "Idempotency-Key", "gone")
	r.must(404, "DELETE", "/api/user/13AE742", "", "Idempotency-Key", "later")
	for _, bad := range []string{"", `""`, "a b", strings.Repeat("x", 256), "é"} {
		r.must(400, "POST", "/api/user/", ada, "Idempotency-Key", bad)
		r.must(400, "DELETE", "/api/user/a", "", "Idempotency-Key", bad)
	}
	r.must(400, "PUT", "/api/user/", ada, "Idempotency-Key", "a", "Idempotency-Key", "b")
}

// A client that sends a key counts on it: to ignore it would create this user once for each try.
func TestABatchWithAKeyIsRefused(t *testing.T) {
	r := newRig(t, ample, ample/2)
	got := r.must(400, "POST", "/api/user/batch", `{"op":"create","user":{"name":"n","email":"e","group":1}}`,
		"Idempotency-Key", "k")
	count := r.must(200, "GET", "/api/user/count", "").body
	if !strings.Contains(got.body, "Idempotency-Key") || count != "{\"count\":0}\n" {
		t.Errorf("%s%s", got.body, count)
	}
}
