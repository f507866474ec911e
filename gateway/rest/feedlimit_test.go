package rest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"tandem/gateway/auth"
	"tandem/wire/api"
)

// freeFeeds returns how many feeds a new caller could open.
func freeFeeds(service *Service) int {
	probe := feedMessage{caller: "probe", fits: make(chan bool, 1)}
	for n := 0; ; n++ {
		service.feeds <- probe
		if !<-probe.fits {
			return n
		}
		defer func() { service.feeds <- feedMessage{caller: probe.caller} }()
	}
}

func TestOneTokenLeavesFeedsForOthers(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	lookup := openLookup(t, r)
	server := httptest.NewServer(Authorize(r.service, lookup, Routes(r.service)))
	t.Cleanup(server.Close)

	for i, want := range []int{sharedFeeds, fewFeeds, fewFeeds, fewFeeds, fewFeeds, 0} {
		token := signJWT(t, map[string]any{"sub": fmt.Sprint(i), "roles": auth.Roles[auth.Read]})
		for held := range want + 1 {
			address := server.URL + api.FeedPath + "?follow=true&since=now&partition=0/24"
			request, _ := http.NewRequestWithContext(t.Context(), "GET", address, nil)
			request.Header.Set("Authorization", "Bearer "+token)
			got, err := server.Client().Do(request)
			if err != nil || (got.StatusCode == http.StatusOK) != (held < want) {
				t.Fatalf("caller %d, with %d of %d feeds: %v, %v", i, held, want, got, err)
			}
			defer got.Body.Close()
		}
	}
}
