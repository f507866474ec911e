package gatewaytest

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
)

const ndjson = "application/x-ndjson"

// Judge is a loaded OpenAPI document. The zero Judge accepts everything.
type Judge struct {
	// statuses has the documented status codes by path and method. A path parameter is written as "*".
	statuses map[string]map[string][]string

	// validate returns the schema violations of a response and of its request, each "" if there are none.
	validate func(*http.Request, *http.Response) (inResponse, inRequest string)
}

// Exchange is a request and its response, with both bodies in memory.
type Exchange struct {
	Request *http.Request
	Sent    string // the request body
	Status  int
	Header  http.Header
	Body    string
}

// CheckExchange returns an error if the response violates the OpenAPI document, or if the gateway accepted a request
// that violates the document. A batch or a feed is checked line by line, because the schemas describe single lines.
func CheckExchange(j Judge, e Exchange) error {
	if j.validate == nil {
		return nil
	}

	if e.Header.Get("Content-Encoding") == "gzip" && e.Body != "" {
		body, err := decompress(e.Body)
		if err != nil {
			return err
		}
		e.Body = body
	}

	methods := methodsAt(j, e.Request.URL)
	statuses := methods[e.Request.Method]
	if statuses == nil {
		return checkUndocumented(j, e, slices.Sorted(maps.Keys(methods)))
	}
	if !slices.Contains(statuses, strconv.Itoa(e.Status)) {
		return fmt.Errorf("%s %s: expected one of the statuses %v, found %d",
			e.Request.Method, e.Request.URL, statuses, e.Status)
	}

	switch {
	case e.Header.Get("Content-Type") != ndjson:
		return checkSchemas(j, e)
	case e.Request.Method == http.MethodPost:
		return checkBatch(j, e)
	}
	return checkFeed(j, e)
}

// checkBatch validates each line of a batch together with the line that responds to it.
func checkBatch(j Judge, e Exchange) error {
	isBlank := func(line string) bool { return strings.TrimSpace(line) == "" }
	lines := slices.DeleteFunc(strings.Split(e.Sent, "\n"), isBlank)
	responses := strings.Split(strings.TrimSpace(e.Body), "\n")
	if len(responses) != len(lines) {
		return fmt.Errorf("sent a batch of %d lines and got %d response lines, expected one per line",
			len(lines), len(responses))
	}

	var errs []error
	for i, response := range responses {
		var result struct{ Status int }
		errs = append(errs, json.Unmarshal([]byte(response), &result))

		e.Sent = lines[i]
		e.Body = response
		// A rejected line need not match the schema, so check the response against a valid stand-in request.
		if result.Status >= http.StatusBadRequest {
			e.Sent = `{"op":"delete","user":{"id":"a"}}`
		}
		errs = append(errs, checkSchemas(j, e))
	}
	return errors.Join(errs...)
}

// checkFeed validates the lines of a change feed, up to the first that is invalid.
func checkFeed(j Judge, e Exchange) error {
	for line := range strings.Lines(e.Body) {
		e.Body = line
		if err := checkSchemas(j, e); err != nil {
			return err
		}
	}
	return nil
}

func decompress(body string) (string, error) {
	reader, err := gzip.NewReader(strings.NewReader(body))
	if err != nil {
		return "", err
	}

	text, err := io.ReadAll(reader)
	return string(text), err
}

// trimSlash returns a URL's path, without the trailing slash that paths under /api/ may have.
func trimSlash(u *url.URL) string {
	if strings.HasPrefix(u.Path, "/api/") {
		return strings.TrimSuffix(u.Path, "/")
	}
	return u.Path
}

// methodsAt returns the documented status codes of a resource by method, or nil if the URL names no resource. The
// result includes HEAD, with the codes of GET. It also includes OPTIONS, with no codes: every resource supports that
// method, but the document does not describe it.
func methodsAt(j Judge, u *url.URL) map[string][]string {
	methods := map[string][]string{}
	dir, name := path.Split(trimSlash(u))
	if name != "" && dir+name != "/api/user/count" { // "count" cannot be a user id, unlike "batch"
		maps.Copy(methods, j.statuses[dir+"*"])
	}
	maps.Copy(methods, j.statuses[dir+name])
	if len(methods) == 0 || strings.Contains(strings.ToLower(u.RawPath), "%2f") {
		return nil
	}

	methods[http.MethodHead] = methods[http.MethodGet]
	methods[http.MethodOptions] = nil
	return methods
}

// checkUndocumented checks the response to a request that matches no operation. An existing resource must list its
// methods in Allow, and an error must be a problem document.
func checkUndocumented(j Judge, e Exchange, methods []string) error {
	allowed := strings.Fields(strings.ReplaceAll(e.Header.Get("Allow"), ",", " "))
	slices.Sort(allowed)
	isOptions := e.Request.Method == http.MethodOptions
	isPreflight := isOptions && e.Request.Header.Get("Access-Control-Request-Method") != "" && len(allowed) == 0

	want := http.StatusMethodNotAllowed
	switch {
	case e.Status == http.StatusUnauthorized, e.Status == http.StatusForbidden, e.Status == http.StatusTooManyRequests:
		want = e.Status
		methods = nil // the gateway rejects these requests before routing, so it sends no Allow header
	case isPreflight:
		want = http.StatusNoContent
		methods = nil // the gateway responds to a CORS preflight before routing, so it sends no Allow header
	case len(methods) == 0:
		want = http.StatusNotFound
	case isOptions:
		want = http.StatusNoContent
	}
	if e.Status != want || !slices.Equal(allowed, methods) {
		return fmt.Errorf("%s %s matches no operation: expected %d with Allow %v, found %d with Allow %v",
			e.Request.Method, e.Request.URL, want, methods, e.Status, allowed)
	}
	if want == http.StatusNoContent || e.Request.Method == http.MethodHead {
		return nil
	}

	// The validator can check a body only as the response to a documented operation. To check the body against the
	// problem schema, pretend that /livez responded with 400.
	request := &http.Request{Method: http.MethodGet, URL: &url.URL{Path: "/livez"}, Header: http.Header{}}
	body := io.NopCloser(strings.NewReader(e.Body))
	response := &http.Response{StatusCode: http.StatusBadRequest, Header: e.Header, Request: request, Body: body}
	if violations, _ := j.validate(request, response); violations != "" {
		return fmt.Errorf("%s %s: response %.300q is not a problem document: %s",
			e.Request.Method, e.Request.URL, e.Body, violations)
	}
	return nil
}

// normalizeRequest returns a copy of an exchange's request in the form that the validator understands.
func normalizeRequest(e Exchange) *http.Request {
	request := e.Request.Clone(context.Background())
	sent := strings.TrimPrefix(e.Sent, "\ufeff") // RFC 8259 lets a parser ignore a byte order mark
	request.Body = io.NopCloser(strings.NewReader(sent))
	if request.Method == http.MethodHead {
		request.Method = http.MethodGet
	}

	// Replace user ids that the validator would mistake for another path.
	dir, name := path.Split(trimSlash(request.URL))
	isDots := name == "." || name == ".."
	looksLikeBatch := name == "batch" && request.Method != http.MethodPost
	looksLikeFeed := name == "changes" && request.Method != http.MethodGet
	if isDots || looksLikeBatch || looksLikeFeed {
		name = "other"
	}
	request.URL = &url.URL{Path: dir + name, RawQuery: request.URL.RawQuery}

	// A body without a content type has the default type of its route.
	switch {
	case e.Sent == "" || request.Header.Get("Content-Type") != "":
		// There is no body, or it has a type.
	case request.Method == http.MethodPatch:
		request.Header.Set("Content-Type", "application/merge-patch+json")
	case name == "batch":
		request.Header.Set("Content-Type", ndjson)
	default:
		request.Header.Set("Content-Type", "application/json")
	}
	return request
}

// checkSchemas validates an exchange whose request and response bodies hold one JSON value each.
func checkSchemas(j Judge, e Exchange) error {
	normalized := normalizeRequest(e)
	body := io.NopCloser(strings.NewReader(e.Body))
	response := &http.Response{StatusCode: e.Status, Header: e.Header, Request: normalized, Body: body}
	inResponse, inRequest := j.validate(normalized, response)

	if e.Request.Method == http.MethodHead || e.Header.Get("Preference-Applied") == "return=minimal" {
		inResponse = ""
		if e.Body != "" {
			inResponse = "expected no body"
		}
	}

	switch {
	case inResponse != "":
		return fmt.Errorf("%s %s: response %d %.300q violates the OpenAPI document: %s",
			e.Request.Method, e.Request.URL, e.Status, e.Body, inResponse)
	case inRequest != "" && e.Status < http.StatusBadRequest:
		return fmt.Errorf("%s %s: request %.300q got status %d, but violates the OpenAPI document: %s",
			e.Request.Method, e.Request.URL, e.Sent, e.Status, inRequest)
	}
	return nil
}
