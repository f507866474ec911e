package rest

import (
	"fmt"
	"net/http"
)

// Any caller can open the first sharedFeeds feeds. The rest, up to maxFeeds, are reserved for callers that have
// fewer than fewFeeds, so that one caller cannot lock out a backup.
const (
	sharedFeeds = 64
	maxFeeds    = 80
	fewFeeds    = 4
)

// tooManyFeeds is the detail of the response to a feed that exceeds those limits.
var tooManyFeeds = fmt.Sprintf("too many change feeds: this gateway serves %d, and %d more for callers with fewer "+
	"than %d", sharedFeeds, maxFeeds-sharedFeeds, fewFeeds)

// feedCaller identifies who opens a feed: the holder of the token or, without tokens, the client's address.
func feedCaller(r *http.Request) string {
	if token, found := tokenOf(r); found {
		return token.Caller
	}
	return clientKey(parseRemoteAddr(r.RemoteAddr)).String()
}

// feedMessage asks runFeedLimit for room for a caller's new feed or, without a reply channel, says that one has ended.
type feedMessage struct {
	caller string
	fits   chan bool
}

// takeFeedSlot reports whether a caller may open another feed. If so, releaseFeedSlot must follow.
func takeFeedSlot(service *Service, caller string) bool {
	fits := make(chan bool, 1)
	service.feeds <- feedMessage{caller: caller, fits: fits}
	return <-fits
}

func releaseFeedSlot(service *Service, caller string) { service.feeds <- feedMessage{caller: caller} }

// runFeedLimit owns the counts of open feeds.
func runFeedLimit(messages <-chan feedMessage) {
	byCaller := map[string]int{}
	total := 0

	for m := range messages {
		switch {
		case m.fits == nil:
			byCaller[m.caller]--
			total--
			if byCaller[m.caller] == 0 {
				delete(byCaller, m.caller)
			}
		case total < sharedFeeds, total < maxFeeds && byCaller[m.caller] < fewFeeds:
			byCaller[m.caller]++
			total++
			m.fits <- true
		default:
			m.fits <- false
		}
	}
}
