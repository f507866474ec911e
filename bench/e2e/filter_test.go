package e2e

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"tandem/wire/api"
)

// curlList fetches a page with curl. It returns the users, the total, and the query of the next page.
func (c *testCluster) curlList(query string) (users []api.User, total int, next string) {
	c.t.Helper()
	output, err := exec.Command("curl", "-sSi", "--raw", "--noproxy", "*", c.plan.HTTP+"/api/user"+query).Output()
	if err != nil {
		c.t.Fatalf("%s: %v", query, err)
	}

	response, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(output)), nil)
	if err != nil || json.NewDecoder(response.Body).Decode(&users) != nil {
		c.t.Fatalf("%s: got %s", query, output)
	}
	if n, _ := strconv.Atoi(response.Header.Get("Tandem-Nodes-Touched")); n < 1 || n > c.plan.Nodes/2+1 {
		c.t.Errorf("%s touched %d nodes", query, n)
	}

	total, _ = strconv.Atoi(response.Header.Get("X-Total-Count"))
	if link := regexp.MustCompile(`<([^>]*)>; rel="next"`).FindStringSubmatch(response.Header.Get("Link")); link != nil {
		next = link[1]
	}

	return users, total, next
}

// TestFilters finds users by email and by group with curl, on five nodes and then on four of them.
func TestFilters(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip(err)
	}
	plan := planWithoutFailover(t, 5) // a failover would add to the nodes that a list touches
	plan.Indexes = "email,group"
	c := startPlan(t, plan)

	var lines, renames []string
	for i := range 150 {
		lines = append(lines,
			fmt.Sprintf(`{"op":"create","user":{"id":"u%d","name":"","email":"u%[1]d@x","group":%d}}`, i, i%3-1))
		if i != 3 { // it is deleted
			renames = append(renames, fmt.Sprintf(`{"op":"update","user":{"id":"u%d","name":"n"}}`, i))
		}
	}
	c.applyBatch(lines...)
	c.must(200, "PUT", "/api/user", `{"id":"u1","email":"Ada+news@example.org"}`)
	c.must(200, "PUT", "/api/user", `{"id":"u2","email":"ada news@example.org","group":-1}`)
	c.must(200, "PUT", "/api/user", `{"id":"u4","email":"Émile@example.org"}`)
	c.must(204, "DELETE", "/api/user/u3", "")

	check := func() {
		for query, want := range map[string]string{
			"email=ada+news@example.org": "u1", "email=ADA%2Bnews%40EXAMPLE.org": "u1", "email=ada%20news@example.org": "u2",
			"email=%C3%89MILE@example.org": "u4", "email=%C3%A9mile@example.org": "", "email=u1@x": "", "email=u3@x": "",
			"email=u5@x&group=1": "u5", "email=u5@x&group=0": "",
		} {
			users, total, _ := c.curlList("?" + query)
			if total != len(users) || total != min(len(want), 1) || total == 1 && users[0].ID != want {
				t.Errorf("%s: got %v of %d, want %q", query, users, total, want)
			}
		}

		all, _, _ := c.curlList("?limit=1000")
		want := slices.DeleteFunc(all, func(u api.User) bool { return u.Group != -1 })
		if got := c.must(200, "GET", "/api/user/count?group=-1", "").body; len(want) != 50 || got != `{"count":50}`+"\n" {
			t.Errorf("got %s, and %d in a full list, want 50", got, len(want))
		}

		for _, query := range []string{"?group=-1&limit=7", "?group=-1&limit=7&after="} {
			var met []api.User
			for query != "" {
				users, total, next := c.curlList(query)
				if total != len(want) {
					t.Fatalf("%s: got a total of %d, want %d", query, total, len(want))
				}
				met, query = append(met, users...), next
			}
			if !slices.EqualFunc(met, want, func(a, b api.User) bool { return api.SameUser(&a, &b) }) {
				t.Errorf("got %v, want %v", met, want)
			}
		}
	}
	check()
	c.touches(t, "lookup", 1, 3, 200, "GET", "/api/user?email=u5@x", "")
	c.touches(t, "group", 1, 3, 200, "GET", "/api/user?group=0", "")

	// Write to every shard. That succeeds only once the other nodes have taken over from the killed one.
	c.kill(2)
	c.applyBatch(renames...)
	check()
}
