package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
)

var errPages = errors.New("cannot measure LIST")

const (
	maxPageSize = 1000 // the most users per page that the gateway accepts
	maxSamples  = 1_000_000
	cursorPages = 20 // paging by cursor is measured on at least this many pages at the end of the list
)

// pagesCommand is "bench pages": it measures the latency of LIST.
type pagesCommand struct {
	target.AccessFlags
	Target  string `help:"URL of the gateway." default:"${gateway}"`
	Samples int    `help:"Number of pages to fetch of each kind." default:"200"`
	Limit   int    `help:"Users per page." default:"100"`
}

// page is the result of one LIST request.
type page struct {
	total uint64
	next  string // URL of the next page, or ""
	took  time.Duration
}

// pageKind is one way of requesting a page, with its latencies.
type pageKind struct {
	name   string
	url    string
	cursor bool // each request follows the next-page link in the previous response
	took   []time.Duration
}

// Run measures LIST at offset 0, at the last offset, and by cursor near the end. It interleaves the three kinds of
// request so that they run under the same conditions.
func (c pagesCommand) Run(ctx context.Context) error {
	service, err := target.NewService("--target", c.Target, c.AccessFlags, target.DialectFlags{})
	err = cmp.Or(err,
		rig.CheckRange("--samples", c.Samples, 1, maxSamples),
		rig.CheckRange("--limit", c.Limit, 1, maxPageSize))
	if err != nil {
		return err
	}

	client := target.NewClient(service, 1, true, load.FillTimeout, time.Now())
	defer client.Close()

	users := service.URL + "/api/user"
	firstURL := fmt.Sprintf("%s?offset=0&limit=%d", users, c.Limit)
	first, err := getPage(ctx, client, firstURL)
	if err != nil {
		return err
	}
	if first.total < uint64(c.Limit) {
		return fmt.Errorf("%w: the target has %s, but one page needs %d; create them with bench fill",
			errPages, workload.UsersText(first.total), c.Limit)
	}

	cursorURL, err := seekNearEnd(ctx, client, users, c.Limit, first.total)
	if err != nil {
		return err
	}

	last := first.total - uint64(c.Limit)
	kinds := []pageKind{
		{name: "offset 0", url: firstURL},
		{name: fmt.Sprintf("offset %d", last), url: fmt.Sprintf("%s?offset=%d&limit=%d", users, last, c.Limit)},
		{name: "by cursor near the end", url: cursorURL, cursor: true},
	}

	for range c.Samples {
		for i, kind := range kinds {
			got, err := getPage(ctx, client, kind.url)
			if err != nil {
				return err
			}

			kinds[i].took = append(kind.took, got.took)
			if kind.cursor {
				kinds[i].url = cmp.Or(got.next, cursorURL) // start over after the last page
			}
		}
	}

	_, err = fmt.Printf("LIST of %s, limit %d, %d samples (ms); indexes: %s\n%s",
		workload.UsersText(first.total), c.Limit,
		c.Samples, load.EnabledIndexes(service), pagesTable(kinds))
	return err
}

// seekNearEnd returns the cursor URL of a page near the end of the list. A cursor is available only from the previous
// page, so seekNearEnd pages through the list with the largest page size.
func seekNearEnd(ctx context.Context, client target.Client, users string, limit int, total uint64) (string, error) {
	next := fmt.Sprintf("%s?after=&limit=%d", users, maxPageSize)
	for seen := uint64(maxPageSize); seen+cursorPages*uint64(limit) <= total; seen += maxPageSize {
		got, err := getPage(ctx, client, next)
		if err != nil {
			return "", err
		}
		if got.next == "" {
			return "", fmt.Errorf("%w: paging by cursor ended before user %d, although the target reports more users than "+
				"that", errPages, seen)
		}
		next = got.next
	}

	link, err := url.Parse(next)
	if err != nil {
		return "", fmt.Errorf("%w: parse the link to the next page: %w", errPages, err)
	}
	query := link.Query()
	query.Set("limit", strconv.Itoa(limit))
	link.RawQuery = query.Encode()

	return link.String(), nil
}

// getPage times one LIST request, including the transfer of its body. It sends nothing once ctx has ended.
func getPage(ctx context.Context, client target.Client, url string) (page, error) {
	if err := rig.Interrupted(ctx); err != nil {
		return page{}, err
	}

	start := time.Now()
	response, _, err := target.Fetch(client, http.MethodGet, url, load.FillTimeout)
	took := time.Since(start)
	if err != nil {
		return page{}, fmt.Errorf("%w: %s: %w", errPages, url, err)
	}

	total, err := strconv.ParseUint(response.Header.Get("X-Total-Count"), 10, 64)
	if err != nil {
		return page{}, fmt.Errorf("%w: X-Total-Count: %w", errPages, err)
	}

	return page{total: total, next: target.NextPage(response), took: took}, nil
}

// pagesTable formats a line for each kind of page, and the ratio of the median latencies of the last page (kinds[1])
// and the first (kinds[0]).
func pagesTable(kinds []pageKind) string {
	var b strings.Builder

	fmt.Fprintf(&b, "%-24s %9s %9s %9s\n", "", "p50", "p99", "max")
	for _, kind := range kinds {
		slices.Sort(kind.took)
		at := func(p float64) string { return report.Millis(report.Quantile(kind.took, p)) }
		fmt.Fprintf(&b, "%-24s %9s %9s %9s\n", kind.name, at(0.5), at(0.99), at(1))
	}

	first, last := report.Quantile(kinds[0].took, 0.5), report.Quantile(kinds[1].took, 0.5)
	fmt.Fprintf(&b, "ratio of the medians, last page to first: %.2f\n", float64(last)/float64(first))

	return b.String()
}
