package target

import (
	"cmp"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"tandem/bench/limits"
)

// AccessFlags are what a service may ask for beside its URL.
type AccessFlags struct {
	Header []string `short:"H" help:"A header of every request; can be given several times." sep:"none" placeholder:"'NAME: VALUE'"`
	Token  string   `help:"Bearer token of every request." placeholder:"TOKEN"`
	CA     string   `name:"ca" help:"File of the authorities whose certificates hold, in PEM (default: those of this machine)." type:"existingfile"`
}

// DialectFlags are how a service differs from Tandem's gateway.
type DialectFlags struct {
	Fields  string   `help:"File with the names that the target has for fields, as JSON, such as {\"name\":\"fullName\"}." type:"existingfile"`
	Without []string `help:"What the target does not have: ${lackHelp}. It is reported as not judged, not as wrong." placeholder:"NAME"`
}

// Service is what is asked over REST: where it is, how it lets a client in, and how it differs from Tandem's gateway.
type Service struct {
	URL         string
	Header      http.Header    // of every request
	Roots       *x509.CertPool // the authorities whose certificates hold; nil: those of this machine
	Fields      fieldNames     // nil: as Tandem has them
	Unsupported Unsupported
}

// Unsupported is what a service does not have, so that nothing about it is judged.
type Unsupported struct{ ETag, Total, After, Conflict, Codes, Body bool }

// The names of what a service may lack.
const (
	lackETag, lackTotal, lackAfter    = "etag", "total", "after"
	lackConflict, lackCodes, lackBody = "conflict", "codes", "body"

	UnsupportedHelp = "etag, total, after, conflict, codes, body"
)

// unjudged says of each thing that a service may lack what is not judged without it. The table never changes.
var unjudged = map[string]string{
	lackETag:     "ETag and If-Match: an update on a condition was sent without it",
	lackTotal:    "totals of lists (X-Total-Count)",
	lackAfter:    "lists by cursor (after, Link): in the end all users were listed by offset",
	lackConflict: "creates of users who exist (409): none were sent",
	lackCodes:    "which status of 200 to 299 an answer has",
	lackBody:     "what the answers to writes show: their effect was judged by reads",
}

// lacksOf reads the names of what a service lacks.
func lacksOf(names []string) (Unsupported, error) {
	for _, name := range names {
		if unjudged[name] == "" {
			return Unsupported{}, fmt.Errorf("%w: --without: expected some of %s, found %q", limits.ErrSettings, UnsupportedHelp, name)
		}
	}
	return Unsupported{ETag: slices.Contains(names, lackETag), Total: slices.Contains(names, lackTotal),
		After: slices.Contains(names, lackAfter), Conflict: slices.Contains(names, lackConflict),
		Codes: slices.Contains(names, lackCodes), Body: slices.Contains(names, lackBody)}, nil
}

// SkippedChecks says what was not judged of a service that lacks some things.
func SkippedChecks(names []string) []string {
	list := []string{}
	for _, name := range slices.Sorted(slices.Values(names)) {
		list = append(list, unjudged[name])
	}
	return slices.Compact(list)
}

// headerOf reads headers, and adds that of a bearer token (RFC 6750, section 2.1).
func headerOf(lines []string, token string) (http.Header, error) {
	header := http.Header{}
	for _, line := range lines {
		name, value, colon := strings.Cut(line, ":")
		value = strings.TrimSpace(value)
		if !colon || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, fmt.Errorf("%w: --header: expected 'Name: value', found %d characters that begin with %.20q",
				limits.ErrSettings, len(line), name) // the value may be a secret
		}
		header.Add(name, value)
	}
	if token == "" {
		return header, nil
	}
	if header.Get("Authorization") != "" {
		return nil, fmt.Errorf("%w: --token and --header Authorization: expected one of the two", limits.ErrSettings)
	}
	if !httpguts.ValidHeaderFieldValue(token) || strings.ContainsAny(token, " \t") {
		return nil, fmt.Errorf("%w: --token: expected visible characters without spaces", limits.ErrSettings)
	}
	header.Set("Authorization", "Bearer "+token)
	return header, nil
}

// rootsOf reads a file of authorities; "" is nil, those of this machine.
func rootsOf(path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil
	}
	roots, text := x509.NewCertPool(), []byte(nil)
	text, err := os.ReadFile(path)
	if err == nil && !roots.AppendCertsFromPEM(text) {
		err = errors.New("there is no certificate in it")
	}
	if err != nil {
		return nil, fmt.Errorf("%w: --ca %s: expected certificates in PEM: %w", limits.ErrSettings, path, err)
	}
	return roots, nil
}

// fieldNames are the names that a service has for the fields of Tandem's JSON. Beside those of a user there are count,
// the field of the count ("": the body is the number), users, the field of a list that has the users ("": the body is
// the list), and total, the field beside it that says how many there are in all ("": X-Total-Count does).
type fieldNames map[string]string

// tandemNames are the names as Tandem has them. The table never changes.
var tandemNames = fieldNames{"id": "id", "name": "name", "email": "email", "group": "group", "count": "count",
	"users": "", "total": ""}

// userFields are the fields of a user. The list never changes.
var userFields = []string{"id", "name", "email", "group"}

// fieldsOf reads a file of names; "" is nil, as Tandem has them.
func fieldsOf(path string) (fieldNames, error) {
	if path == "" {
		return nil, nil
	}
	given := fieldNames{}
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &given)
	}
	all := maps.Clone(tandemNames)
	for _, field := range slices.Sorted(maps.Keys(given)) {
		if _, known := all[field]; !known && err == nil {
			err = fmt.Errorf("there is no field %q, expected some of %v", field, slices.Sorted(maps.Keys(all)))
		}
		all[field] = given[field]
	}
	taken := map[string]string{}
	for _, field := range userFields {
		name := all[field]
		if other, twice := taken[name]; err == nil && (twice || name == "") {
			err = fmt.Errorf("%s is called %q: expected a name of its own (%s)", field, name, other)
		}
		taken[name] = field
	}
	if err == nil && all["total"] != "" && all["users"] == "" {
		err = errors.New("total is a field beside users, which has no name")
	}
	if err != nil {
		return nil, fmt.Errorf("%w: --fields %s: expected JSON such as {\"name\":\"fullName\"}: %w", limits.ErrSettings, path, err)
	}
	return all, nil
}

// NewService returns the service at the URL that a flag gives, as the other flags describe it.
func NewService(flag, url string, a AccessFlags, d DialectFlags) (Service, error) {
	s, wrong := Service{}, [5]error{}
	s.URL, wrong[0] = parseTarget(flag, url)
	s.Header, wrong[1] = headerOf(a.Header, a.Token)
	s.Roots, wrong[2] = rootsOf(a.CA)
	s.Fields, wrong[3] = fieldsOf(d.Fields)
	s.Unsupported, wrong[4] = lacksOf(d.Without)
	return s, cmp.Or(wrong[:]...)
}
