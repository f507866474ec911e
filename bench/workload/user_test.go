package workload

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/uuid"

	"tandem/shard"
)

func TestUsersOfASeed(t *testing.T) {
	ids := map[string]bool{}
	emails := map[string]bool{}
	groups := map[int64]bool{}
	spread := map[int]int{}
	for i := range uint64(100_000) {
		u := MakeUser(1, i)
		ids[u.ID] = true
		emails[u.Email] = true
		groups[u.Group] = true
		s, _ := shard.ShardOf(shard.Layout{Nodes: 3, Shards: 24}, u.ID)
		spread[s]++
		if i%1000 != 0 {
			continue
		}
		if id, err := uuid.Parse(u.ID); err != nil || id.Version() != 4 || id.Variant() != uuid.RFC4122 {
			t.Errorf("id %s is not a version 4 UUID (parse error: %v)", u.ID, err)
		}
		if u != MakeUser(1, i) || u == MakeUser(2, i) || u.Name == "" || !strings.Contains(u.Email, "@") {
			t.Errorf("user %d: got %+v, want a name and an email, determined by the seed", i, u)
		}
	}
	if len(ids) != 100_000 || len(spread) != 24 {
		t.Errorf("got %d distinct ids in %d shards, want 100000 in 24", len(ids), len(spread))
	}
	if len(emails) != len(ids) || len(groups) != Groups {
		t.Errorf("got %d distinct emails and %d groups, want %d and %d", len(emails), len(groups), len(ids), Groups)
	}
	if got := fmt.Sprint(MakeUser(1, 0)); got != golden {
		t.Errorf("user 0 of seed 1 is %s, want %s: existing data sets would no longer match", got, golden)
	}
}

// golden is user 0 of seed 1.
const golden = "{26ac75e9-3dfe-43cd-b984-13d39219e49c Xin Shannon xin.shannon.0@example.com 134}"
