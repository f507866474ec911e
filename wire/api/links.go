package api

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Limits on the Link header. A proxy takes a response whose headers overflow its buffer for a failure of the gateway.
const (
	maxAllLinksBytes = 3 << 10  // fits nginx's default buffer
	MaxLinkBytes     = 16 << 10 // no request could follow a longer link
)

// LinkHeader returns the Link header (RFC 8288) for a page. The page has count users, and the whole list has total.
// next is the cursor of the following page, or "".
//
// Each link consists of only a query string, so it resolves to whatever path the client requested (RFC 3986, section
// 5.2.2). Each repeats the query, so a long query gets only the link to the next page.
func LinkHeader(q *ListQuery, total, count uint64, next string) string {
	limit := strconv.FormatUint(q.Limit, 10)
	start := linkStart(q)

	link := func(position, rel string) string {
		return start + position + "&limit=" + limit + `>; rel="` + rel + `"`
	}
	offset := func(n uint64) string { return "offset=" + strconv.FormatUint(n, 10) }

	var first, previous, following, last string
	if q.Walk || q.IsSearch {
		first = link("after=", "first")
		if next != "" {
			following = link("after="+next, "next")
		}
	} else {
		lastOffset := (max(total, 1) - 1) / q.Limit * q.Limit
		first = link("offset=0", "first")
		last = link(offset(lastOffset), "last")
		if q.Offset > 0 {
			before := min(q.Offset-min(q.Offset, q.Limit), lastOffset) // past the end, that is the last page
			previous = link(offset(before), "prev")
		}
		if count > 0 && q.Offset+count < total {
			following = link(offset(q.Offset+count), "next")
		}
	}

	links := slices.DeleteFunc([]string{first, previous, following, last}, func(l string) bool { return l == "" })
	if all := strings.Join(links, ", "); len(all) <= maxAllLinksBytes {
		return all
	}
	return cmp.Or(following, `<>; rel="self"`) // clients rely on the header being there
}

// linkStart returns how each link to another page of a list begins: with the parameters that all pages share, each
// followed by an ampersand.
func linkStart(q *ListQuery) string {
	pairs := make([]string, 0, 4)
	for name, given := range q.parameters {
		if ParameterOf(name).Kind == Paging {
			continue
		}

		pair := strings.ReplaceAll(url.QueryEscape(name)+"="+url.QueryEscape(given[0])+"&", "+", "%20")
		if slices.Contains(q.loose, name) {
			pair = strings.ReplaceAll(pair, "%2B", "+")
		}
		pairs = append(pairs, pair)
	}
	slices.Sort(pairs)

	return "<?" + strings.Join(pairs, "")
}
