package bulk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"strconv"
	"time"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
)

// MaxPageUsers is the largest page that a gateway returns.
const MaxPageUsers = 1000

// MaxLookup limits how many users one request looks up by id. Even with the longest ids, the request's URL then fits in
// the 8 KiB that proxies allow.
const MaxLookup = 50

// FetchPage returns the page after a cursor, and how many users to request for the next page. It retries temporary
// failures, with smaller pages if the connection seems too slow.
func FetchPage(ctx context.Context, gateway httpapi.Client, filter url.Values, cursor string, limit int,
	log io.Writer) (
	httpapi.Page, int, error) {
	reached := time.Now()
	noted := false

	for retries := 0; ctx.Err() == nil; retries++ {
		start := time.Now()
		query := url.Values{"limit": {strconv.Itoa(limit)}, "after": {cursor}}
		if filter.Has("id") { // such a list is not paged
			clear(query)
		}
		maps.Copy(query, filter)
		page, err := httpapi.ListUsers(gateway, query)

		switch {
		case err == nil && retries == 0 && time.Since(start) < QuickRequest:
			return page, min(2*limit, MaxPageUsers), nil
		case err == nil || retries >= maxRetries || errors.Is(err, httpapi.ErrPermanent):
			return page, limit, err
		case !errors.Is(err, httpapi.ErrUnreachable):
			reached = time.Now()
		case time.Since(reached) > command.RequestTimeout:
			return page, limit, err
		case !noted:
			fmt.Fprintln(log, "note:", unreachableNote(err))
			noted = true
		}

		if httpapi.MayBeTooSlow(err) {
			limit = max(limit/4, 1)
		}
		time.Sleep(retryDelay)
	}

	return httpapi.Page{}, limit, command.ErrInterrupted
}

// KeepTrying repeats a request after temporary failures, for up to command.RequestTimeout.
func KeepTrying(ctx context.Context, request func() error) error {
	for start := time.Now(); ctx.Err() == nil; time.Sleep(retryDelay) {
		err := request()
		if err == nil || errors.Is(err, httpapi.ErrPermanent) || time.Since(start) > command.RequestTimeout {
			return err
		}
	}

	return ctx.Err()
}
