package api

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"tandem/shard"
	"tandem/shard/search"
)

// ListQuery asks for the count of some users, or for a page of up to Limit of them, either by offset or by cursor.
type ListQuery struct {
	Offset, Limit uint64
	Walk          bool   // page by cursor instead of by offset
	After         string // when paging by cursor, the last id of the previous page; "" for the first page

	Search search.Query // all conditions, and the order
	Empty  []string     // the fields, as in a term, by whose empty value it selects users

	// Some of the conditions, in the forms that the frames of protocol version 5 carry.
	Filter shard.Filter
	Simple search.Parameters

	IsSearch  bool // it has one of the SearchParameters
	IsGeneral bool // it has the parameter filter or order_by
	Position  int  // the character, from 1, at which the parameter filter is invalid; 0 if it is not

	Warning    FieldError    // see WarningHeader; there is none if Detail is empty
	strict     bool          // a warning is an error
	nearMisses []search.Term // for CheckPage
	branches   []branch      // for CheckArrays
	isProbed   bool          // likewise

	parameters url.Values
	loose      []string // see DecodeQuery
}

// MayScanAll reports whether the response to a query may have to wait for a scan of all users.
func MayScanAll(q *ListQuery) bool { return q.IsGeneral || (q.IsSearch && q.Search.Count) }

// ScanTimeout is the default deadline of such a query.
const ScanTimeout = 30 * time.Second

// SourceHeader says where the users of a list or a count came from.
const SourceHeader = "Tandem-Source"

const (
	maxLimit      = 1000
	defaultLimit  = 100
	cursorVersion = 'c' // the first byte of a cursor, which identifies its format
)

// ParseListQuery parses the parameters of a list, and returns an entry for each invalid one. Its arguments are the
// results of DecodeQuery.
func ParseListQuery(values url.Values, loose ...string) (q ListQuery, bad []FieldError) {
	q.parameters, q.loose = values, loose
	q.Filter, bad = ParseFilter(values)
	names := SearchParametersIn(values)
	q.IsSearch, q.IsGeneral = names != nil, values.Has("filter") || values.Has("order_by")
	bad = append(bad, parseSimple(&q.Simple, values, names)...)

	exact := slices.DeleteFunc(names, func(name string) bool { return slices.Contains(loose, name) })
	q.Search.Terms = search.Compile(q.Filter, &q.Simple, exact)
	for _, a := range q.Simple.Attributes {
		if a.Text == "" {
			q.Empty = append(q.Empty, search.Path("", a.Key))
		}
	}

	if text := values.Get("filter"); strings.TrimSpace(text) != "" {
		branches, malformed := parseBranches(text)
		if f := cmp.Or(malformed, emitTerms(branches, text)); f == nil {
			q.Search.Terms = append(q.Search.Terms, resolveJumps(branches)...)
			q.Empty = append(q.Empty, emptyFields(branches)...)
			q.Warning, q.Position = filterWarning(branches, text)
			q.branches, q.nearMisses = branches, nearMisses(branches)
		} else {
			q.Position = utf8.RuneCountInString(text[:f.offset]) + 1
			bad = append(bad, FieldError{"filter", fmt.Sprintf("at character %d: expected %s", q.Position, f.expected)})
		}
	}
	if text := strings.TrimSpace(values.Get("order_by")); text != "" && !parseOrder(&q.Search, text) {
		bad = append(bad, FieldError{"order_by", "expected one field, and then asc, desc or nothing: " + expectedField})
	} else if text != "" && q.Warning.Detail == "" {
		q.Warning = FieldError{"order_by", doubtOrder(text)}
	}

	q.strict = values.Get("strict") == "true"
	if !q.strict && values.Has("strict") && values.Get("strict") != "false" {
		bad = append(bad, FieldError{"strict", "expected true or false"})
	}
	if !q.strict && q.Warning.Field == "filter" {
		q.Position = 0
	}
	if q.strict && values.Has("filter") && strings.TrimSpace(values.Get("filter")) == "" {
		bad = append(bad, FieldError{"filter", "expected a condition; leave the parameter out to select all users"})
	}
	bad = append(bad, strictErrors(&q)...)

	if values.Has("offset") {
		offset, err := strconv.ParseUint(values.Get("offset"), 10, 63)
		if q.IsSearch {
			bad = append(bad, FieldError{"offset", `a search cannot begin at an offset; follow the Link header's rel="next"`})
		} else if err != nil {
			bad = append(bad, FieldError{"offset", "expected a non-negative integer"})
		}
		q.Offset = offset
	}

	q.Limit = defaultLimit
	if values.Has("limit") {
		limit, err := strconv.ParseUint(values.Get("limit"), 10, 63)
		if err != nil || limit < 1 || limit > maxLimit {
			bad = append(bad, FieldError{"limit", "expected an integer from 1 to 1000"})
		}
		q.Limit = limit
	}

	q.Walk = values.Has("after")
	if q.Walk && values.Has("offset") {
		bad = append(bad, FieldError{"after", "offset and after are mutually exclusive"})
	}

	q.Walk = q.Walk || q.IsGeneral

	if cursor := values.Get("after"); cursor != "" && q.Search.Order != "" {
		decoded, _ := base64.RawURLEncoding.DecodeString(cursor)
		q.Search.Above = decoded[min(rankOffset, len(decoded)):]
		if EncodeRank(&q.Search, q.Search.Above) != cursor {
			bad = append(bad, FieldError{"after", "expected a cursor from the Link header of a list in this order"})
		}
	} else if cursor != "" {
		decoded, err := base64.RawURLEncoding.DecodeString(cursor)
		if err == nil && len(decoded) > 0 {
			q.After = string(decoded[1:])
		}

		// Re-encoding the id must reproduce the cursor. That comparison checks the version byte. It also rejects line
		// breaks and nonzero trailing bits, which the base64 decoder ignores.
		validID := shard.CheckID(q.After) == nil || shard.IsLegacyID(q.After)
		if !validID || EncodeCursor(q.After) != cursor {
			bad = append(bad, FieldError{"after", "expected a cursor from a Link header, or an empty value to start"})
		}
	}

	return q, bad
}

// MakeCount turns the query for a page into that for the number of users on all pages.
func MakeCount(q *ListQuery) {
	q.Search = search.Query{Terms: q.Search.Terms, Count: true}
	q.Offset, q.Limit = 0, defaultLimit
	q.After = ""
}

// EncodeCursor returns the opaque cursor for the page that follows the user with the given id.
func EncodeCursor(id string) string {
	return base64.RawURLEncoding.EncodeToString(append([]byte{cursorVersion}, id...))
}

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
		first, last = link("offset=0", "first"), link(offset(lastOffset), "last")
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

// Limits on the Link header. A proxy takes a response whose headers overflow its buffer for a failure of the gateway.
const (
	maxAllLinksBytes = 3 << 10  // fits nginx's default buffer
	MaxLinkBytes     = 16 << 10 // no request could follow a longer link
)

// MaxFilterEmailBytes limits the email that a query may search for, because the Link header repeats it. A deliverable
// address has at most 254 bytes (RFC 5321).
const MaxFilterEmailBytes = 1024

// ParseFilter parses the parameters email and group, and returns an entry for each invalid one. No entry quotes the
// email, which is personal data.
func ParseFilter(values url.Values) (f shard.Filter, bad []FieldError) {
	if values.Has("email") {
		f.Fields |= shard.HasEmail
		f.Email = values.Get("email")

		switch {
		case f.Email == "":
			bad = append(bad, FieldError{"email", "expected an address; users with an empty email cannot be searched for"})
		case len(f.Email) > MaxFilterEmailBytes:
			detail := fmt.Sprintf("expected at most %d bytes, found %d", MaxFilterEmailBytes, len(f.Email))
			bad = append(bad, FieldError{"email", detail})
		case !utf8.ValidString(f.Email):
			bad = append(bad, FieldError{"email", "expected UTF-8"})
		}
	}

	if values.Has("group") {
		group, err := strconv.ParseInt(values.Get("group"), 10, 64)
		if err != nil {
			bad = append(bad, FieldError{"group", "expected a decimal integer from -2^63 to 2^63-1"})
		}
		f.Fields |= shard.HasGroup
		f.Group = group
	}

	return f, bad
}

// DecodeQuery parses a query string. People type addresses such as ada+news@example.org without escaping them, so a +
// is a plus, as in RFC 3986. loose names the search parameters with one, where it may also be a space, as in a form.
// It certainly is a space in filter and order_by, and in a search parameter that also has an escaped plus.
func DecodeQuery(raw string) (values url.Values, loose []string, err error) {
	if strings.Contains(raw, "+") {
		pairs := strings.Split(raw, "&")
		for i, pair := range pairs {
			name, _, _ := strings.Cut(pair, "=")
			name, _ = url.PathUnescape(name) // ParseQuery reports an error
			isText := name == "q" || strings.HasPrefix(name, AttributePrefix)
			if name == "filter" || name == "order_by" || (isText && strings.Contains(strings.ToUpper(pair), "%2B")) {
				continue
			}

			pairs[i] = strings.ReplaceAll(pair, "+", "%2B")
			if isText && pairs[i] != pair {
				loose = append(loose, name)
			}
		}
		raw = strings.Join(pairs, "&")
	}
	values, err = url.ParseQuery(raw)

	return values, loose, err
}

// EncodeQuery is like url.Values.Encode, but encodes a space as %20, because a gateway reads + as a literal plus sign.
func EncodeQuery(values url.Values) string { return strings.ReplaceAll(values.Encode(), "+", "%20") }

// linkStart returns how each link to another page of a list begins: with the parameters that all pages share, each
// followed by an ampersand.
func linkStart(q *ListQuery) string {
	pairs := make([]string, 0, 4)
	for name, given := range q.parameters {
		if name == "offset" || name == "after" || name == "limit" {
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
