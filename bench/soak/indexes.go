package soak

import (
	"cmp"
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/client/httpapi"
	"tandem/wire"
	"tandem/wire/api"
)

// indexNames returns the indexes of a run's cluster.
func indexNames() []string {
	return []string{"email", "group", "attributes.role", "attributes.tags", "created"}
}

// changeIndexes drops indexes and creates them again. In the end, all must be ready.
func changeIndexes(s scene) (finalCheck, error) {
	names := indexNames()
	for wait := upTo(s.random, 5*time.Second); pause(s.busy, wait); wait = upTo(s.random, 20*time.Second) {
		name := names[s.random.IntN(len(names))]
		if err := await(s, "drop "+name, func() error { return errorOf(httpapi.DropIndex(s.gateway, name)) }); err != nil {
			return nil, err
		}
		s.did[didDrop]++
		s.dropped[name] = true

		pause(s.busy, upTo(s.random, 3*time.Second))
		create := func() error { return errorOf(httpapi.CreateIndex(s.gateway, name, false, true)) }
		if err := await(s, "create "+name, create); err != nil {
			return nil, err
		}
		s.did[didCreate]++
	}

	return func(users) error {
		return await(s, "build", func() error {
			list, err := httpapi.Indexes(s.gateway)
			if err != nil {
				return err
			}

			states := map[string]string{}
			for _, index := range list.Indexes {
				states[index.Name] = index.State
			}
			for _, name := range names {
				state := cmp.Or(states[name], api.IndexOff)   // a dropped field index is not listed
				if state == api.IndexOff && s.dropped[name] { // a drop that got no response can take effect late
					_, err = httpapi.CreateIndex(s.gateway, name, false, true)
				}
				if state != api.IndexReady {
					return errors.Join(fmt.Errorf("the index %s is %s", name, state), err)
				}
			}
			return nil
		})
	}, nil
}

// indexed has the attributes that have an index.
type indexed struct {
	Role string   `json:"role,omitempty"`
	Tags []string `json:"tags,omitempty"`
}

func indexedOf(u workload.User) (values indexed) {
	_ = json.Unmarshal([]byte(u.Attributes), &values) // fails for a user without attributes
	return values
}

// patchOf returns the merge patch that sets those of the values that are not empty.
func patchOf(values indexed) string {
	patch, _ := json.Marshal(values) // cannot fail for this type
	return string(patch)
}

// fieldQueries returns the queries of fieldQueriesFor for some users.
func fieldQueries(s scene, about ...workload.User) (queries []query) {
	for _, u := range about {
		queries = append(queries, fieldQueriesFor(u, s.metas)...)
	}
	return queries
}

// fieldQueriesFor returns queries that field indexes serve: for the role of u, for one of its tags, and for the users
// that were created just before it, newest first. settled has the creation times of all such users.
func fieldQueriesFor(u workload.User, settled metas) []query {
	values := indexedOf(u)
	role, tag := cmp.Or(values.Role, "none"), append(values.Tags, "none")[0]

	last := settled[u.ID].Created
	at, _ := time.Parse(time.RFC3339, last) // watchTimes checks the times
	first := wire.FormatTime(at.UnixMilli() - 20)

	return []query{
		{count: didAttribute, filter: url.Values{"filter": {"attributes.role=" + strconv.Quote(role)}, "limit": {"50"}},
			matches: func(other workload.User) bool { return indexedOf(other).Role == role }},
		{count: didAttribute, filter: url.Values{"filter": {"attributes.tags:" + strconv.Quote(tag)}, "limit": {"50"}},
			matches: func(other workload.User) bool { return slices.Contains(indexedOf(other).Tags, tag) }},
		{count: didAttribute,
			filter: url.Values{"filter": {fmt.Sprintf("created>=%q AND created<=%q", first, last)},
				"order_by": {"created desc"}, "limit": {"50"}},
			matches: func(other workload.User) bool {
				created := settled[other.ID].Created
				return first <= created && created <= last
			},
			order: func(a, b api.User) int {
				return cmp.Or(cmp.Compare(settled[b.ID].Created, settled[a.ID].Created), cmp.Compare(a.ID, b.ID))
			}},
	}
}

// readFromIndex returns the result of a query at rest. It waits until an index serves it, since a scan would hide a
// wrong index.
func readFromIndex(s scene, gatewayURL string, q query) (found []api.User, last error) {
	gateway, _ := httpapi.New(httpapi.Flags{Gateway: gatewayURL}, requestTimeout) // the URL is valid
	c := target.NewClient(target.Service{URL: gatewayURL}, 1, true, requestTimeout, time.Now())
	defer c.Close()

	for range rig.Attempts(s.ctx, time.Now().Add(s.SyncTimeout), pollInterval) {
		response, _, err := target.Fetch(c, http.MethodGet, c.URL+"/api/user?"+q.filter.Encode(), requestTimeout)
		if err == nil && response.Header.Get(api.SourceHeader) != "index" {
			err = fmt.Errorf("the source is %q", response.Header.Get(api.SourceHeader))
		}
		if err == nil {
			found, err = readAll(gateway, q.filter)
		}
		if err == nil {
			return found, nil
		}
		last = err
	}
	return nil, cmp.Or(context.Cause(s.ctx), fmt.Errorf("no index served %v within --sync-timeout: %w", q.filter, last))
}

// pickUsers returns some settled users at random.
func pickUsers(s scene, n int) (picked []workload.User) {
	ids := slices.Sorted(maps.Keys(s.settled))
	for _, i := range s.random.Perm(len(ids))[:n] {
		picked = append(picked, s.settled[ids[i]])
	}
	return picked
}
