package uniques

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"tandem/cli/backup"
)

var swapFields = []string{"email", "attributes.nick", "attributes.logins+each+ignore-case"}

// dealValues returns users with distinct, randomly assigned values of swapFields. Some of the ids get no user.
func dealValues(random *rand.Rand, n int) map[string][]byte {
	users := map[string][]byte{}
	emails, nicks := random.Perm(n+1), random.Perm(n+1)
	logins := random.Perm(4 * n)
	for i := range n {
		if id := fmt.Sprint("u", i); random.IntN(8) > 0 {
			users[id] = fmt.Appendf(nil, `{"id":%q,"name":"","email":"e%d","group":0,"attributes":{"logins":`+
				`["own:%[1]s","l%[3]d","l%[4]d","L%[3]d"],"nick":"n%[5]d"}}`, id, emails[i], logins[i], logins[n+i], nicks[i])
		}
	}

	return users
}

func holdersIn(users map[string][]byte) Holders {
	held := Holders{}
	for id, user := range users {
		for _, v := range Values(swapFields, user) {
			held[v.Key] = append(held[v.Key], id)
		}
	}

	return held
}

// Whatever the values and the selection, no write is refused, even if the writes of a round run in any order.
func TestSwapsNeverNeedATakenValue(t *testing.T) {
	t.Parallel()
	interims, blocks := 0, 0

	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		n, hasOutsider := 2+random.IntN(12), seed%2 == 0
		cluster, wanted := dealValues(random, n), dealValues(random, n)

		var waiters []waiter
		for i := range n {
			user := backup.User{ID: fmt.Sprint("u", i), JSON: wanted[fmt.Sprint("u", i)]}
			seen := backup.User{JSON: cluster[user.ID]}.Fingerprint()
			if i > 0 || !hasOutsider {
				waiters = append(waiters, waiter{backup.Pair{User: user, Seen: seen}, Values(swapFields, user.JSON)})
			}
		}

		held := holdersIn(cluster)
		blocked := findBlocked(waiters, held)
		if blocks += len(blocked); len(blocked) > 0 && !hasOutsider {
			t.Fatalf("seed %d: all users are selected, but some are blocked: %v", seed, blocked)
		}
		waiters = slices.DeleteFunc(waiters, func(w waiter) bool { return blocked[w.ID].ID != "" })

		for _, round := range Rounds(orderSwaps(waiters, held)) {
			before := maps.Clone(cluster)
			held = holdersIn(before)
			for _, step := range round {
				for _, v := range Values(swapFields, step.JSON) {
					if ids := held[v.Key]; len(ids) > 0 && ids[0] != step.ID {
						t.Fatalf("seed %d: %s needs %s, which %v has", seed, step.ID, v.Text, ids)
					}
				}
				if step.Interim && step.Exists() && !bytes.Contains(step.JSON, []byte("own:")) {
					t.Fatalf("seed %d: %s lacks an element that nobody else has", seed, step.JSON)
				}
				if step.Seen != (backup.User{JSON: before[step.ID]}).Fingerprint() {
					t.Fatalf("seed %d: the write of %s expects another version", seed, step.ID)
				}
				if cluster[step.ID] = step.JSON; step.Interim {
					interims++
				}
			}
		}

		for _, w := range waiters {
			if string(cluster[w.ID]) != string(w.JSON) {
				t.Fatalf("seed %d: got %s, want %s", seed, cluster[w.ID], w.JSON)
			}
		}
	}

	if interims == 0 || blocks == 0 {
		t.Errorf("the cases had %d cycles and %d blocked users", interims, blocks)
	}
}

func TestOnlyCyclesNeedInterimWrites(t *testing.T) {
	t.Parallel()
	const n = 2000
	user := func(id, email int) []byte { return fmt.Appendf(nil, `{"id":"u%d","email":"e%d"}`, id, email) }

	for emails, want := range map[int]int{n: n + 1, n + 1: n} { // a cycle and a chain
		cluster := map[string][]byte{}
		var waiters []waiter
		for i := range n {
			w := backup.User{ID: fmt.Sprint("u", i), JSON: user(i, (i+1)%emails)}
			cluster[w.ID] = user(i, i)
			waiters = append(waiters, waiter{backup.Pair{User: w}, Values(swapFields, w.JSON)})
		}

		if got := len(orderSwaps(waiters, holdersIn(cluster))); got != want {
			t.Errorf("%d users with %d emails take %d writes, want %d", n, emails, got, want)
		}
	}
}
