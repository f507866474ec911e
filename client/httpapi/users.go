package httpapi

import (
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"tandem/wire/api"
)

const (
	usersPath = "/api/user"
	countPath = usersPath + "/count"
)

// Page is a page of users. Next is the cursor of the next page, or empty on the last. A page of a search can be empty
// without being the last, and its Total is 0.
type Page[U api.User | jsontext.Value] struct {
	Users []U
	Next  string
	Total int
	Bytes int // the size of its JSON, uncompressed

	got reply // until DecodePage
}

// nextLink finds the next page in a Link header.
var nextLink = regexp.MustCompile(`<([^>]*)>; rel="next"`)

// WithMeta returns a client that asks for the meta of the users that it reads or writes.
func WithMeta(c Client) Client {
	c.meta = true

	return c
}

// Uncompressed returns a client that asks for responses without gzip, which is slower than a fast network.
func Uncompressed(c Client) Client {
	c.uncompressed = true

	return c
}

// WithCondition returns a client whose UpdateUser and DeleteUser fail unless the user matches a filter. An empty filter
// is no condition.
func WithCondition(c Client, filter string) Client {
	c.condition = filter

	return c
}

// conditionQuery returns the query of an update or a delete.
func conditionQuery(c Client) url.Values {
	if c.condition == "" {
		return nil
	}

	return url.Values{"if": {c.condition}}
}

// WithWarnings returns a client that calls warn for each page or count whose query may not mean what was intended.
func WithWarnings(c Client, warn func(text string)) Client {
	c.warn = warn

	return c
}

// WithSources returns a client that calls note for each page or count whose gateway says what has served it.
func WithSources(c Client, note func(source string, scan api.ScanReason)) Client {
	c.noteSource = note

	return c
}

// reportHeaders passes on what a gateway says about a query.
func reportHeaders(c Client, got reply) {
	if source := got.header.Get(api.SourceHeader); source != "" && c.noteSource != nil {
		c.noteSource(source, api.ParseScanReason(got.header.Get(api.ScanHeader)))
	}
	if text := got.header.Get(api.WarningHeader); text != "" && c.warn != nil {
		c.warn(text)
	}
}

// usersURL returns the path and query of a request whose response has users.
func usersURL(c Client, suffix string, query url.Values) string {
	all := url.Values{}
	maps.Copy(all, query)
	if c.meta {
		all.Set("include", "meta")
	}
	if c.private {
		all.Set("include", strings.TrimPrefix(all.Get("include")+",private", ","))
	}

	return strings.TrimSuffix(usersPath+suffix+"?"+api.EncodeQuery(all), "?")
}

// ScanTimeout returns how long a client waits for a scan of all users: as long as a gateway does by default, or until
// the deadline of ctx if that is later.
func ScanTimeout(ctx context.Context) time.Duration {
	deadline, _ := ctx.Deadline()

	return max(api.ScanTimeout, time.Until(deadline))
}

// ListUsers returns one page of users. It does not retry, so that the caller can ask for a smaller page.
func ListUsers(c Client, query url.Values) (Page[jsontext.Value], error) {
	page, err := pageOf[jsontext.Value](send(c, listRequest(c, query, true)))
	if err == nil {
		err = DecodePage(c, &page)
	}

	return page, err
}

// RequestPage is like ListUsers, but leaves the users to DecodePage, so that the caller can first ask for the next one.
func RequestPage[U api.User | jsontext.Value](c Client, query url.Values) (Page[U], error) {
	return pageOf[U](send(c, listRequest(c, query, true)))
}

// ReadUsers returns the users that a query selects, and the cursor of the next page if there is one. Unlike ListUsers,
// it decodes the users and retries after temporary failures.
func ReadUsers(c Client, query url.Values) (users []api.User, next string, err error) {
	page, err := pageOf[api.User](send(c, listRequest(c, query, false)))
	if err == nil {
		err = DecodePage(c, &page)
	}

	return page.Users, page.Next, err
}

func listRequest(c Client, query url.Values, once bool) request {
	return request{method: http.MethodGet, path: usersURL(c, "", query), mayScan: api.IsGeneral(query), once: once}
}

// DecodePage sets the users of a page from RequestPage, and passes on what the gateway says about the query.
func DecodePage[U api.User | jsontext.Value](c Client, page *Page[U]) error {
	reportHeaders(c, page.got)

	// A gateway stores no object with a repeated name, and looking for one would double the cost.
	if json.Unmarshal(page.got.body, &page.Users, jsontext.AllowDuplicateNames(true)) != nil {
		*page = Page[U]{}
		return errNotGateway
	}
	page.got = reply{}

	return nil
}

// pageOf reads the headers of a list. It takes both results of send, and passes the error through.
func pageOf[U api.User | jsontext.Value](got reply, err error) (Page[U], error) {
	if err != nil {
		return Page[U]{}, err
	}

	page := Page[U]{Bytes: len(got.body), got: got}
	page.Total, _ = strconv.Atoi(got.header.Get("X-Total-Count"))
	page.Next, err = nextCursor(got)

	return page, err
}

// nextCursor returns the cursor of the page after a list, if there is one.
func nextCursor(got reply) (next string, err error) {
	link := nextLink.FindStringSubmatch(got.header.Get("Link"))
	if link == nil {
		return "", nil
	}
	target, err := url.Parse(link[1])
	if err != nil {
		return "", errNotGateway
	}

	next = target.Query().Get("after")
	if next == "" && !target.Query().Has("offset") { // the caller would take this page for the last
		return "", errNotGateway
	}

	return next, nil
}

var errNotGateway = flagErrorf("the server is not a gateway (--gateway): its response has an unexpected format")

// TaggedUser is a user with the ETag of that version.
type TaggedUser struct {
	api.User
	ETag string `json:"etag"`
}

// Fields are the fields of a user that a write sends. Nil ones are left out.
type Fields struct {
	ID    *string `json:"id,omitzero"`
	Name  *string `json:"name,omitzero"`
	Email *string `json:"email,omitzero"`
	Group *int64  `json:"group,omitzero"`

	Attributes jsontext.Value `json:"attributes,omitzero"` // in an update, a merge patch

	// The operations of an update, by path.
	Increment map[string]jsontext.Value   `json:"increment,omitempty"`
	Add       map[string][]jsontext.Value `json:"add,omitempty"`
	Remove    map[string][]jsontext.Value `json:"remove,omitempty"`
}

// GetUser returns a user.
func GetUser(c Client, id string) (TaggedUser, error) {
	path := usersURL(c, "/"+url.PathEscape(id), nil)

	return decodeUser(send(c, request{method: http.MethodGet, path: path}))
}

// CreateUser creates a user. Without an id, the gateway chooses one.
func CreateUser(c Client, user Fields) (TaggedUser, error) {
	path := usersURL(c, "", nil)

	return decodeUser(send(c, request{method: http.MethodPost, path: path, body: user, success: http.StatusCreated}))
}

// UpdateUser changes a user. If ifMatch is not empty, the user's current ETag must match it.
func UpdateUser(c Client, user Fields, ifMatch string) (TaggedUser, error) {
	path := usersURL(c, "", conditionQuery(c))

	return decodeUser(send(c, request{method: http.MethodPut, path: path, body: user, ifMatch: ifMatch}))
}

// DeleteUser deletes a user. If ifMatch is not empty, the user's current ETag must match it.
func DeleteUser(c Client, id, ifMatch string) error {
	query := api.EncodeQuery(conditionQuery(c))
	path := strings.TrimSuffix(usersPath+"/"+url.PathEscape(id)+"?"+query, "?")
	_, err := send(c, request{method: http.MethodDelete, path: path, ifMatch: ifMatch, success: http.StatusNoContent})

	return err
}

// CountUsers returns the number of users that a filter selects. A nil filter selects all.
func CountUsers(c Client, filter url.Values) (uint64, error) {
	path := strings.TrimSuffix(countPath+"?"+api.EncodeQuery(filter), "?")
	answer, err := send(c, request{method: http.MethodGet, path: path, mayScan: api.SearchParametersIn(filter) != nil})
	if err != nil {
		return 0, err
	}
	reportHeaders(c, answer)

	var result struct {
		Count *uint64 `json:"count"`
	}
	if json.Unmarshal(answer.body, &result) != nil || result.Count == nil {
		return 0, errNotGateway
	}

	return *result.Count, nil
}

// decodeUser decodes the user in a reply. It takes both results of send, and passes the error through.
func decodeUser(answer reply, err error) (TaggedUser, error) {
	if err != nil {
		return TaggedUser{}, err
	}

	user := TaggedUser{ETag: answer.header.Get("ETag")}
	if json.Unmarshal(answer.body, &user.User) != nil || user.ID == "" {
		return TaggedUser{}, errNotGateway
	}

	return user, nil
}
