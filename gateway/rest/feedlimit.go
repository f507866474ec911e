package rest

import (
	"net/http"
	"slices"
)

// Any caller can open the first sharedFeeds feeds. The rest, up to maxFeeds, are reserved for callers that have
// fewer than fewFeeds, so that one caller cannot lock out a backup.
const (
	sharedFeeds = 64
	maxFeeds    = 80
	fewFeeds    = 4
)

// feedCaller identifies who opens a feed: the holder of the token or, without tokens, the client's address.
func feedCaller(r *http.Request) string {
	if token, found := tokenOf(r); found {
		return token.Caller
	}
	return clientKey(parseRemoteAddr(r.RemoteAddr)).String()
}

// acquireFeed records a new feed of a caller, or returns false if there is no room for it.
func acquireFeed(feeds chan []string, caller string) bool {
	callers := <-feeds
	held := 0
	for _, other := range callers {
		if other == caller {
			held++
		}
	}

	limit := sharedFeeds
	if held < fewFeeds {
		limit = maxFeeds
	}
	fits := len(callers) < limit
	if fits {
		callers = append(callers, caller)
	}

	feeds <- callers
	return fits
}

// releaseFeed undoes acquireFeed.
func releaseFeed(feeds chan []string, caller string) {
	callers := <-feeds
	i := slices.Index(callers, caller)
	feeds <- slices.Delete(callers, i, i+1)
}
