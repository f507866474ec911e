package bulk

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/url"
	"strconv"
	"time"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/wire/api"
)

// MaxPageUsers is the largest page that a gateway returns.
const MaxPageUsers = 1000

// MaxLookup limits how many users one request looks up by id. Even with the longest ids, the request's URL then fits in
// the 8 KiB that proxies allow.
const MaxLookup = 50

// On a fast network, gzip takes longer than sending the bytes that it saves. An address does not tell the speed,
// because even loopback may lead to a tunnel. So pages are uncompressed only while they have been arriving faster than
// minPlainRate on average, counted from each request to its last byte. Doing without gzip can therefore not slow a
// reader below that rate, by more than one page.
const (
	minPlainRate = 20_000_000  // bytes of JSON per second
	maxLead      = time.Second // so that gzip returns soon if a fast link becomes slow
)

// position says which page to ask for, and how.
type position struct {
	filter url.Values
	cursor string
	limit  int
	lead   time.Duration // how much longer the pages so far would have taken at minPlainRate
}

// attempt is the outcome of one request for a page.
type attempt[U api.User | jsontext.Value] struct {
	page httpapi.Page[U]
	took time.Duration
	err  error
}

// Pages yields the pages after a cursor. It retries temporary failures with smaller pages. An error ends the sequence.
// Pages grow from firstLimit users while they are quick. A filter with a limit gets only its first page.
//
// It fetches the next page while the caller works on one, so it holds two. Only that request runs in the background:
// the caller's goroutine writes the notes, and passes on the gateway's warnings.
func Pages[U api.User | jsontext.Value](ctx context.Context, gateway httpapi.Client, filter url.Values, cursor string,
	firstLimit int, log io.Writer) iter.Seq2[httpapi.Page[U], error] {
	return func(yield func(httpapi.Page[U], error) bool) {
		// An interrupt lets the awaited page arrive, but the end of the loop cancels the next one.
		reading, cancel := context.WithCancel(context.Background())
		defer cancel()
		gateway := httpapi.WithContext(reading, gateway)

		at := position{filter: filter, cursor: cursor, limit: firstLimit}
		pending := request[U](gateway, at)
		reached, noted := time.Now(), false

		for retries := 0; ctx.Err() == nil; {
			got := <-pending
			next, err := advance(at, got, retries), got.err
			hasMore := err == nil && next.cursor != "" && !filter.Has("limit")
			if hasMore {
				pending = request[U](gateway, next)
			}
			if err == nil {
				err = httpapi.DecodePage(gateway, &got.page)
			}

			isUnreachable := errors.Is(err, httpapi.ErrUnreachable)
			isGone := isUnreachable && time.Since(reached) > command.RequestTimeout
			switch {
			case err == nil:
				if !yield(got.page, nil) || !hasMore {
					return
				}
				at, retries = next, 0
				reached, noted = time.Now(), false
				continue
			case retries >= maxRetries || isGone || errors.Is(err, httpapi.ErrPermanent):
				yield(httpapi.Page[U]{}, err)
				return
			case !isUnreachable:
				reached = time.Now()
			case !noted:
				fmt.Fprintln(log, "note:", UnreachableNote(err))
				noted = true
			}

			// Even a 503 may mean that the page is too large for the gateway's link to the nodes. If it had another cause,
			// the pages soon grow back.
			at.limit, at.lead = max(at.limit/4, 1), min(at.lead, 0)
			time.Sleep(retryDelay)
			retries++
			pending = request[U](gateway, at)
		}

		yield(httpapi.Page[U]{}, command.ErrInterrupted)
	}
}

// request begins to fetch a page.
func request[U api.User | jsontext.Value](gateway httpapi.Client, at position) <-chan attempt[U] {
	query := url.Values{"limit": {strconv.Itoa(at.limit)}, "after": {at.cursor}}
	if at.filter.Has("id") { // such a list is not paged
		clear(query)
	}
	maps.Copy(query, at.filter)
	if at.lead > 0 {
		gateway = httpapi.Uncompressed(gateway)
	}

	done := make(chan attempt[U], 1)
	go func() {
		start := time.Now()
		page, err := httpapi.RequestPage[U](gateway, query)
		done <- attempt[U]{page, time.Since(start), err}
	}()

	return done
}

// advance returns the position after a page.
func advance[U api.User | jsontext.Value](at position, got attempt[U], retries int) position {
	allowed := time.Duration(got.page.Bytes) * time.Second / minPlainRate
	at.cursor, at.lead = got.page.Next, min(at.lead+allowed-got.took, maxLead)
	if retries == 0 && got.took < QuickRequest {
		at.limit = min(2*at.limit, MaxPageUsers)
	}

	return at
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
