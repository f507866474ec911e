package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
)

func signUpBody(id, email string) string {
	return fmt.Sprintf(`{"id":%q,"name":"n","email":%q,"group":1,"attributes":{"username":%[1]q}}`, id, email)
}

// raceSignUps has four users sign up with one email at once, and returns the one that succeeds. A sign-up that gets 503
// is repeated with its Idempotency-Key.
func (c *testCluster) raceSignUps(email string) (winner string) {
	c.t.Helper()
	var replies [4]reply
	var racers sync.WaitGroup
	for i := range replies {
		id := fmt.Sprint(strings.TrimSuffix(email, "@x"), "-", i)
		racers.Go(func() {
			replies[i], _ = c.retryUntil(201, "POST", "/api/user", signUpBody(id, email))
		})
	}
	racers.Wait()

	for _, got := range replies {
		if got.status == http.StatusCreated && winner == "" {
			winner = got.user(c.t).ID
		} else if !strings.Contains(got.body, `"code":"not_unique","field":"email"`) {
			c.t.Fatalf("%s: got %+v, want one 201 and otherwise not_unique", email, replies)
		}
	}
	if winner == "" {
		c.t.Fatalf("nobody got %s", email)
	}
	return winner
}

// mustLookUp checks that a query finds only the user with an id, or nobody if that is empty, with at most two reads.
func (c *testCluster) mustLookUp(query, id string) {
	c.t.Helper()
	got, want := c.eventually(200, "GET", "/api/user?"+query, ""), "[]\n"
	if id != "" {
		want = "[" + strings.TrimSpace(c.eventually(200, "GET", "/api/user/"+id, "").body) + "]\n"
	}
	if got.body != want || got.touched() < 2 || got.touched() > 4 {
		c.t.Errorf("%s: got %s from %d nodes, want %s from 2 to 4", query, got.body, got.touched(), want)
	}
}

func TestUniqueValuesOverREST(t *testing.T) {
	t.Parallel()
	plan := planWithoutFailover(t, 4) // a retry would add to the nodes that a lookup touches
	plan.Indexes = "email:unique,attributes.username:unique"
	c := startPlan(t, plan).judged()

	winners := map[string]string{}
	race := func(prefix string) {
		for i := range 20 {
			email := fmt.Sprint(prefix, i, "@x")
			winners[email] = c.raceSignUps(email)
		}
		for email, id := range winners {
			c.mustLookUp("email="+strings.ToUpper(email), id)
			c.mustLookUp("attributes.username="+id, id)
		}
	}
	race("before")

	write := func(status int, method, path, body string, headers ...string) {
		t.Helper()
		got := c.eventually(status, method, "/api/user"+path, body, headers...)
		if got.status != status {
			t.Fatalf("%s %s: got %+v, want %d", method, body, got, status)
		}
	}
	write(201, "POST", "", signUpBody("a", "moving@x"))
	write(201, "POST", "", signUpBody("b", ""))
	write(409, "PUT", "", signUpBody("b", "moving@x"))
	write(412, "PUT", "", signUpBody("b", "moving@x"), "If-None-Match", "*")
	write(422, "PUT", "", `{"id":"b","attributes":{"username":7}}`)
	write(200, "PUT", "", signUpBody("a", "other@x"))
	c.mustLookUp("email=moving@x", "")
	write(200, "PUT", "", signUpBody("b", "moving@x"))
	write(204, "DELETE", "/b", "")
	write(200, "PUT", "", signUpBody("a", "moving@x"))
	c.mustLookUp("email=moving@x", "a")

	// Reservations are no users.
	users := len(winners) + 1
	list := c.eventually(200, "GET", "/api/user?limit=1000", "").body
	copied := c.eventually(200, "GET", "/api/user/changes?follow=false", "").body
	written := c.eventually(200, "GET", "/api/user/changes?since=oldest", "").body
	got := []int{int(c.count()), strings.Count(list, `"id"`), strings.Count(copied, `"id"`), strings.Count(written, `"id"`)}
	if want := []int{users, users, users, len(winners) + 6}; !slices.Equal(got, want) {
		t.Errorf("the count, the list, the feed's copy and its writes have %v users, want %v", got, want)
	}

	c.kill(1)
	race("after")
	if got := c.count(); got != uint64(len(winners)+1) {
		t.Errorf("got %d users, want %d", got, len(winners)+1)
	}
}
