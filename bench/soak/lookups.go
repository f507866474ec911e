package soak

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/bench/workload"
	"tandem/client/httpapi"
	"tandem/wire/api"
)

// query is a lookup or a search.
type query struct {
	count   string // the key in scene.did
	filter  url.Values
	matches func(workload.User) bool
	order   func(a, b api.User) int // nil for any order
}

// queriesFor returns the lookups by the email and by the group of u.
func queriesFor(u workload.User) []query {
	return []query{
		{count: didEmail, filter: url.Values{"email": {u.Email}, "limit": {"1000"}},
			matches: func(other workload.User) bool { return other.Email == u.Email }},
		{count: didGroup, filter: url.Values{"group": {strconv.FormatInt(u.Group, 10)}, "limit": {"1000"}},
			matches: func(other workload.User) bool { return other.Group == u.Group }},
	}
}

// searchesFor returns a search for the last name of u, and one for its role among the users that were created before
// it. settled has the creation times of all such users. The pages are short, so that faults fall between them.
func searchesFor(u workload.User, settled metas) []query {
	name := strings.ToUpper(strings.Fields(u.Name)[1])
	role, created := indexedOf(u).Role, settled[u.ID].Created

	return []query{
		{count: didText, filter: url.Values{"q": {name}, "limit": {"50"}},
			matches: func(other workload.User) bool {
				return strings.Contains(strings.ToUpper(other.Name+" "+other.Email), name)
			}},
		{count: didAttribute,
			filter: url.Values{"attributes.role": {cmp.Or(role, "none")}, "created_before": {created}, "limit": {"20"}},
			matches: func(other workload.User) bool {
				meta, isSettled := settled[other.ID]
				sharesRole := role != "" && indexedOf(other).Role == role
				return isSettled && meta.Created < created && sharesRole
			}},
	}
}

// readAll follows the cursor of a list to its end.
func readAll(gateway httpapi.Client, filter url.Values) ([]api.User, error) {
	var all []api.User
	filter = maps.Clone(filter)
	for after := ""; ; {
		filter.Set("after", after)
		page, next, err := httpapi.ReadUsers(gateway, filter)
		all, after = append(all, page...), next
		if err != nil || next == "" {
			return all, err
		}
	}
}

// lookUp gives one settled user after another a new email, group, role and tag, and then the old ones back. After each
// write, it looks up the old and the new values, and searches for the user.
func lookUp(s scene) (finalCheck, error) {
	known := maps.Clone(s.settled)
	ids := slices.Sorted(maps.Keys(known))
	pick := func() workload.User { return known[ids[s.random.IntN(len(ids))]] }
	newValues := strings.NewReplacer(`"role":"`, `"role":"new.`, `"tags":["`, `"tags":["new.`)

	for pause(s.busy, 100*time.Millisecond) {
		original := pick()
		changed := original
		changed.Email, changed.Group = "new."+original.Email, pick().Group
		changed.Attributes = newValues.Replace(original.Attributes)

		for _, next := range []workload.User{changed, original} {
			if err := rewrite(s, known[next.ID], next); err != nil {
				return nil, err
			}
			known[next.ID] = next
			s.did[didID]++

			queries := slices.Concat(queriesFor(original), queriesFor(changed), searchesFor(next, s.metas),
				fieldQueries(s, original, changed))
			for _, q := range queries {
				found, err := readAll(s.gateway, q.filter)
				if err != nil { // a shard is unavailable, or the index is missing
					continue
				}
				if err = checkFound(q, found, known, false); err != nil {
					return nil, err
				}
				s.did[q.count]++
			}
		}
	}

	return func(all users) error {
		for range 20 {
			u := pick()
			for _, q := range slices.Concat(queriesFor(u), searchesFor(u, s.metas)) {
				var found []api.User
				err := await(s, "at rest", func() (err error) {
					found, err = readAll(s.gateway, q.filter)
					return err
				})
				if err != nil {
					return err
				}
				if err = checkFound(q, found, all, true); err != nil {
					return fmt.Errorf("at rest: %w", err)
				}
			}
		}
		for _, q := range fieldQueries(s, pickUsers(s, 5)...) {
			found, err := readFromIndex(s, "http://"+s.site.Plan.HTTP, q)
			if err = cmp.Or(err, checkFound(q, found, all, true)); err != nil {
				return fmt.Errorf("at rest: %w", err)
			}
		}
		return nil
	}, nil
}

// rewrite changes a user's indexed values, and reads the user by id before and after. The write has a precondition, so
// that an attempt without a response cannot take effect after a later write.
func rewrite(s scene, before, after workload.User) error {
	acknowledged, sent := false, false

	return await(s, "update "+before.ID, func() error {
		for {
			got, err := httpapi.GetUser(s.gateway, before.ID)
			switch {
			case err != nil && httpapi.StatusOf(err) != http.StatusNotFound:
				return err
			case sent && workloadUser(got.User) == after:
				return nil
			case acknowledged || workloadUser(got.User) != before:
				return fmt.Errorf("%w: got %+v while changing %+v to %+v; acknowledged: %t", errWrong, got, before, after,
					acknowledged)
			}

			sent = true
			fields := httpapi.Fields{ID: &after.ID, Email: &after.Email, Group: &after.Group}
			if after.Attributes != before.Attributes {
				fields.Attributes = []byte(patchOf(indexedOf(after)))
			}
			if _, err = httpapi.UpdateUser(s.gateway, fields, got.ETag); err != nil {
				return err
			}
			acknowledged = true
		}
	})
}

// checkFound checks the result of a query. It must have each known user that matches, once and with its value. Unless
// known is complete, it may also have other users that match.
func checkFound(q query, found []api.User, known users, complete bool) error {
	if q.order != nil && !slices.IsSortedFunc(found, q.order) {
		return fmt.Errorf("%w: %v returned its %d users out of order", errWrong, q.filter, len(found))
	}

	seen := map[string]bool{}
	for _, listed := range found {
		u := workloadUser(listed)
		want, isKnown := known[u.ID]
		if seen[u.ID] || !q.matches(u) || (isKnown || complete) && u != want {
			return fmt.Errorf("%w: %v returned %+v; expected: %+v, repeated: %t", errWrong, q.filter, u, want, seen[u.ID])
		}
		seen[u.ID] = true
	}

	for _, u := range known {
		if !seen[u.ID] && q.matches(u) {
			return fmt.Errorf("%w: %v did not return %+v", errWrong, q.filter, u)
		}
	}
	return nil
}

// workloadUser converts a user that the cluster returned.
func workloadUser(u api.User) workload.User {
	return workload.User{ID: u.ID, Name: u.Name, Email: u.Email, Group: u.Group, Attributes: string(u.Attributes)}
}
