package client

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"net/url"
	"strconv"
	"strings"
	"time"

	"tandem/shard"
	"tandem/wire/api"
)

// Query selects the users that match all of its fields. The zero value selects all users.
type Query struct {
	// Email and Group each need their index, except in a search.

	Email any // nil, or a string with the whole email, ignoring the case of A to Z; "" selects nobody
	Group *int64

	// Any of the following makes the query a search, for which the nodes scan all users unless an index helps.

	Text          string            // words of the name or the email, in any order and ignoring case and accents
	Attributes    map[string]string // top-level attributes, by key: each has this text, or is an array with it
	CreatedAfter  time.Time
	CreatedBefore time.Time
	UpdatedAfter  time.Time

	// The following do not apply to a count.

	After    string // the id of the last user of an earlier list, to continue after it
	PageSize int    // how many users are fetched at a time, up to 1,000; the default is 100

	OrderBy string   // one field, such as "created desc" or "attributes.address.city"; the id decides ties
	Fields  []string // only these, such as "name" or "attributes.plan"; the id is always included
	Cursor  string   // Page.Next of an earlier page in the same order, instead of After

	// Filter is a condition for a list or a count, such as `attributes.plan != ? AND created > ?`. It needs no index.
	// Each ? stands for the next of Args: a string, a number, a boolean or a time. It may also be a key, as in
	// attributes.orgs.?="admin". Never paste input into a filter.
	Filter string
	Args   []any

	// Lenient runs a Filter or OrderBy that looks like a mistake, such as `group=7 OR 8`, which otherwise fails with
	// ErrInvalid. Args may have any text in either case.
	Lenient bool

	// Deprecated: every query is strict unless it is Lenient.
	Strict bool

	// NoScan fails with ErrScanRefused instead of scanning for lack of an index. A scan that is only cheaper than the
	// index still runs.
	NoScan bool
}

// Page is a part of a list.
type Page struct {
	Users []User
	Next  string // the Query.Cursor of the next page; "" after the last

	Source Source
}

// Source says what has served a page or a count.
type Source struct {
	Kind   string // "unique", "index", "shards" or "scan"
	Reason string // the stable code of the reason for a scan, such as "missing_index"; "" for the other kinds
	Detail string // that reason for people, with any index that would serve the query; its wording may change
}

func sourceOf(kind string, scan api.ScanReason) Source {
	return Source{Kind: kind, Reason: scan.Code, Detail: scan.Detail}
}

// List iterates over the users that a query selects, fetching them page by page. An error is the last element.
//
// Without OrderBy, the order is arbitrary but never changes. A user that exists throughout is returned exactly once,
// unless the value by which it is ordered changes meanwhile.
func (c Client) List(ctx context.Context, q Query) iter.Seq2[User, error] {
	values, err := pageOf(q)
	if err != nil {
		return func(yield func(User, error) bool) { yield(User{}, err) }
	}

	return walk(ctx, c, values)
}

// Page returns one page of [Client.List]. With Filter or OrderBy, every page but the last is full.
func (c Client) Page(ctx context.Context, q Query) (Page, error) {
	values, err := pageOf(q)
	if err != nil {
		return Page{}, err
	}
	page, _, err := c.transport.query(ctx, values, wantPage)

	return page, publicError(ctx, c.life, err)
}

// pageOf returns the REST parameters of a query's first page.
func pageOf(q Query) (url.Values, error) {
	values, err := filterOf(q)
	if err != nil {
		return nil, err
	}

	values.Set("after", q.Cursor)
	if q.After != "" {
		if err := shard.CheckID(q.After); err != nil && !shard.IsLegacyID(q.After) {
			return nil, invalidFields(api.FieldError{Field: "after", Detail: err.Error()})
		}
		if q.Cursor != "" || q.OrderBy != "" {
			return nil, invalid("Query.After goes with neither Cursor nor OrderBy; continue with Page.Next as the Cursor")
		}
		values.Set("after", api.EncodeCursor(q.After))
	}
	if q.PageSize != 0 {
		values.Set("limit", strconv.Itoa(q.PageSize))
	}
	if q.OrderBy != "" {
		values.Set("order_by", q.OrderBy)
	}
	if len(q.Fields) > 0 {
		values.Set("fields", "id,"+strings.Join(q.Fields, ","))
	}

	return values, nil
}

// walk iterates over the users that some REST parameters select.
func walk(ctx context.Context, c Client, parameters url.Values) iter.Seq2[User, error] {
	return func(yield func(User, error) bool) {
		values := maps.Clone(parameters)
		values.Set("after", values.Get("after")) // even an empty cursor asks for paging by cursor

		for {
			page, _, err := c.transport.query(ctx, values, wantPage)
			if err != nil {
				yield(User{}, publicError(ctx, c.life, err))
				return
			}

			for _, user := range page.Users {
				if !yield(user, nil) {
					return
				}
			}
			if page.Next == "" {
				return
			}
			values.Set("after", page.Next)
		}
	}
}

// Search iterates over the users with a text in their name or email, ignoring case and accents. It is short for
// [Client.List] with Query.Text, which can also search by attributes and times.
func (c Client) Search(ctx context.Context, text string) iter.Seq2[User, error] {
	return walk(ctx, c, url.Values{"q": {text}})
}

// Count returns the number of users that a query selects.
func (c Client) Count(ctx context.Context, q Query) (int, error) {
	n, _, err := c.CountWithSource(ctx, q)

	return n, err
}

// CountWithSource is like [Client.Count], and also says what has served the count.
func (c Client) CountWithSource(ctx context.Context, q Query) (int, Source, error) {
	filter, err := filterOf(q)
	if err != nil {
		return 0, Source{}, err
	}

	page, n, err := c.transport.query(ctx, filter, wantCount)

	return n, page.Source, publicError(ctx, c.life, err)
}

// filterOf returns the REST parameters that select a query's users.
func filterOf(q Query) (url.Values, error) {
	values := url.Values{}
	if q.Filter != "" || len(q.Args) > 0 {
		filter, err := api.BindFilter(q.Filter, q.Args)
		if err != nil {
			return nil, invalidFields(api.FieldError{Field: "filter", Detail: err.Error()})
		}
		values.Set("filter", filter)
	}
	if q.Filter != "" || q.OrderBy != "" { // a gateway before v0.11.0 is strict only on request
		values.Set("strict", strconv.FormatBool(!q.Lenient))
	}
	if q.NoScan {
		values.Set("scan", "false")
	}
	if email, isString := q.Email.(string); isString {
		values.Set("email", email)
	} else if q.Email != nil {
		return nil, invalidFields(api.FieldError{Field: "email", Detail: fmt.Sprintf("expected a string, found %T", q.Email)})
	}
	if q.Group != nil {
		values.Set("group", strconv.FormatInt(*q.Group, 10))
	}
	if q.Text != "" {
		values.Set("q", q.Text)
	}
	for key, text := range q.Attributes {
		values.Set(api.AttributePrefix+key, text)
	}
	setTime(values, "created_after", q.CreatedAfter)
	setTime(values, "created_before", q.CreatedBefore)
	setTime(values, "updated_after", q.UpdatedAfter)

	return values, nil
}

// selectsNobody reports whether a query asks for the empty email, which the cluster refuses to look for.
func selectsNobody(values url.Values) bool { return values.Has("email") && values.Get("email") == "" }

// setTime sets a parameter to a time, unless that is zero.
func setTime(values url.Values, name string, t time.Time) {
	if !t.IsZero() {
		values.Set(name, t.UTC().Format(time.RFC3339Nano))
	}
}
