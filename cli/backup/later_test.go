package backup

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/shard"
	"tandem/wire/api"
)

func TestFoldGivesTheSamePersonsNewestKeptAttributes(t *testing.T) {
	const then = `{"pw":"old","role":"then"}`
	const fresh = `{"role":"then","pw":"new"}`

	// The user was created at 5 ms, and is restored to 1,000. A step is an operation, a creation time, an email and
	// attributes.
	for name, c := range map[string]struct{ steps, want string }{
		"changed":          {`update 5 a {"pw":"mid"}; update 5 b {"pw":"new","role":"later"}`, fresh},
		"removed":          {`update 5 a {"role":"later"}`, `{"role":"then"}`},
		"only public":      {`update 5 a {"role":"later","pw":"old"}`, then},
		"deleted":          {`update 5 a {"pw":"new"}; delete`, fresh},
		"id taken":         {`update 5 a {"pw":"new"}; delete; create 1500 b {"pw":"x"}; update 1500 b {"pw":"y"}`, fresh},
		"same email again": {`delete; create 1500 a {"pw":"old"}; update 1500 b {"pw":"y","blocked":true}`, `{"role":"then","blocked":true}`},
		"id imported":      {`delete; create 3 b {"pw":"x"}; update 3 b {"pw":"y"}`, then},
		"brought back":     {`delete; create 5 a {"pw":"old"}; update 5 a {"pw":"new"}`, fresh},
		"time corrected":   {`update 3 a {"pw":"old"}; update 3 b {"pw":"new"}`, fresh},
		"replaced":         {`update 3 b {"pw":"x"}`, `{"role":"then"}`},
		"only redated":     {`update 1500 a {"pw":"old"}`, then},
		"changed in a gap": {`reset; copy 5 a {"pw":"mid"}; checkpoint; reset; copy 5 b {"pw":"new"}; checkpoint`, fresh},
		"gone in a gap":    {`reset; copy 5 a {"pw":"new"}; checkpoint; reset; checkpoint`, fresh},
		"taken in a gap":   {`reset; copy 1500 b {"pw":"x"}; checkpoint`, then},
		"unfinished copy":  {`reset; copy 5 a {"pw":"new"}`, fresh},
	} {
		dir, err := os.OpenRoot(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer dir.Close()

		w := directory.NewWriter(dir, manifest.New("cluster", 1))
		for i, step := range strings.Split("copy 5 a "+then+"; checkpoint; "+c.steps, "; ") {
			op, now := "", time.Unix(int64(i), 0)
			user := shard.Record{ID: "ada", LSN: uint64(i + 1)}
			_, _ = fmt.Sscan(step, &op, &user.Created, &user.Email, &user.Attributes) // some steps are shorter
			if op == api.OpCheckpoint {
				directory.Checkpoint(&w, api.FeedLine{Complete: true, CaughtUp: true, Time: now})
				continue
			}
			line := api.FeedLine{Op: op, Time: now, User: api.User{Attributes: []byte(user.Attributes)}}
			text := api.AppendFeedUser(nil, op, 0, &user, now.UnixMilli(), api.Include{})
			err = cmp.Or(err, directory.Add(&w, line, text, now))
		}
		if err = cmp.Or(err, directory.Commit(&w)); err != nil {
			t.Fatal(err)
		}
		directory.CloseWriter(&w)

		for _, partBytes := range []int64{PartBytes, 50} {
			plan, err := Prepare(dir, Choice{At: time.Unix(1, 0)}, partBytes)
			if err != nil {
				t.Fatal(err)
			}
			plan.Kept = []string{"pw", "blocked"}

			var users []User
			for part, failure := range Fold(t.Context(), plan, 0) {
				users, err = append(users, part.Users...), cmp.Or(err, failure)
			}
			if err != nil || len(users) != 1 {
				t.Fatalf("%s: got %d users; error %v", name, len(users), err)
			}
			got := decodeUser(users[0])
			if string(got.Attributes) != c.want || got.Email != "a" || (users[0].Old == nil) != (c.want == then) {
				t.Errorf("%s: got %s in place of %s, want %s", name, users[0].JSON, users[0].Old, c.want)
			}
		}
	}
}
