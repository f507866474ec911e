package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/shard"
	"tandem/wire"
)

// moveTo puts all nodes into the cluster with this incarnation, and waits until the gateway serves it.
func (r *rig) moveTo(incarnation [16]byte) {
	r.t.Helper()
	for _, n := range r.nodes {
		n.belong(incarnation)
	}

	for end := time.Now().Add(patience); currentViews(r.wiring.Views).Cluster != incarnation; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			r.t.Fatal("the gateway does not follow the nodes to the new cluster")
		}
	}

	for node := range r.nodes {
		r.await(node, true)
	}
}

// TestTagsOfAnotherClusterMatchNothing: the fake nodes keep their users, so each cluster has the same epoch and LSN.
func TestTagsOfAnotherClusterMatchNothing(t *testing.T) {
	r := newRig(t, ample, ample/2)
	first := r.must(201, "POST", "/api/user", `{"id":"a","name":"n","email":"e","group":1}`).header.Get("ETag")
	if strings.Count(first, "-") != 1 {
		t.Fatalf("the tag %s of a cluster of the old kind has a suffix", first)
	}

	stale, tag := []string{first}, ""
	for founder := range uint64(2) {
		incarnation := shard.TaggedIncarnation([]uint64{founder}, nil)
		r.moveTo(incarnation)

		tag = r.must(200, "GET", "/api/user/a", "").header.Get("ETag")
		if want := fmt.Sprintf(`%s-%x"`, strings.TrimSuffix(first, `"`), incarnation[:4]); tag != want {
			t.Fatalf("the tag is %s, want %s", tag, want)
		}

		for _, old := range stale {
			r.must(200, "GET", "/api/user/a", "", "If-None-Match", old)
			r.must(412, "GET", "/api/user/a", "", "If-Match", old)
			r.must(412, "DELETE", "/api/user/a", "", "If-Match", old)

			refused := r.must(412, "PUT", "/api/user", `{"id":"a","group":2}`, "If-Match", old)
			if refused.header.Get("ETag") != tag || !strings.Contains(refused.body, "If-Match does not name") {
				t.Errorf("If-Match %s: %+v", old, refused)
			}

			line := r.batch(fmt.Sprintf(`{"op":"delete","user":{"id":"a"},"if_match":%q}`, old))[0]
			if line.Status != 412 || line.Etag != tag {
				t.Errorf("if_match %s in a batch: %+v", old, line)
			}
		}

		r.must(304, "GET", "/api/user/a", "", "If-None-Match", strings.TrimSuffix(tag, `"`)+gzipMark+`"`)
		r.must(412, "DELETE", "/api/user/a", "", "If-None-Match", tag)
		stale = append(stale, tag)
	}

	next := r.must(200, "PUT", "/api/user", `{"id":"a","group":2}`, "If-Match", tag, "If-None-Match", first)
	line := r.batch(fmt.Sprintf(`{"op":"delete","user":{"id":"a"},"if_match":%q}`, next.header.Get("ETag")))[0]
	if line.Status != 204 {
		t.Errorf("the current tag in a batch: %+v", line)
	}
}

func TestEachClusterIsSentOnlyItsOwnTags(t *testing.T) {
	list, err := parseTags(`"1-2", "3-4-0123abcd", "5-6-ffffffff"`, false)
	if err != nil {
		t.Fatal(err)
	}

	for suffix, want := range map[string][]wire.LogPosition{
		"": {{Epoch: 1, LSN: 2}}, "-0123abcd": {{Epoch: 3, LSN: 4}}, "-00000000": nil,
	} {
		if got := wireCondition(list, suffix); got.Kind != uint8(shard.OneOf) || !slices.Equal(got.Versions, want) {
			t.Errorf("suffix %q: %v, want %v", suffix, got, want)
		}
	}
}
