// Package judge holds a gateway's requests and answers against its description (OpenAPI 3.1). Only tests use it: those
// of the gateway, and those of real clusters.
package judge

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

// Judge is a description as Check needs it. The zero Judge has nothing against anything.
type Judge struct {
	// statuses are those that are described, by path and method. A parameter of a path is "*".
	statuses map[string]map[string][]string
	// validate says what the description has against an answer, and against the request that it is for; "" if nothing.
	validate func(request *http.Request, response *http.Response) (ofAnswer, ofRequest string)
}

// Exchange is a request and its answer, each with its body read whole.
type Exchange struct {
	Request *http.Request
	Sent    string // the body of the request
	Status  int
	Header  http.Header
	Body    string
}

const ndjson = "application/x-ndjson"

// Check returns what the description has against an answer, and against a request that was not refused; nil if nothing.
// Of a batch it checks each line and its answer: the description has what a line is.
func Check(by Judge, e Exchange) (err error) {
	if by.validate == nil {
		return nil
	}
	if e.Header.Get("Content-Encoding") == "gzip" && e.Body != "" {
		if e.Body, err = decompress(e.Body); err != nil {
			return err
		}
	}
	methods := methodsAt(by, e.Request.URL)
	statuses := methods[e.Request.Method]
	if statuses == nil {
		return checkUndescribed(by, e, slices.Sorted(maps.Keys(methods)))
	}
	if !slices.Contains(statuses, strconv.Itoa(e.Status)) {
		return fmt.Errorf("%s %s: expected one of the statuses %v, found %d", e.Request.Method, e.Request.URL, statuses, e.Status)
	}
	if e.Header.Get("Content-Type") != ndjson {
		return checkOne(by, e)
	}
	lines := slices.DeleteFunc(strings.Split(e.Sent, "\n"), func(line string) bool { return strings.TrimSpace(line) == "" })
	answers := strings.Split(strings.TrimSpace(e.Body), "\n")
	if len(answers) != len(lines) {
		return fmt.Errorf("a batch of %d lines has %d answers", len(lines), len(answers))
	}
	for i, answer := range answers {
		of := struct{ Status int }{}
		malformed := json.Unmarshal([]byte(answer), &of)
		if e.Sent, e.Body = lines[i], answer; of.Status >= http.StatusBadRequest { // it may be as wrong as it likes
			e.Sent = `{"op":"delete","user":{"id":"a"}}`
		}
		err = errors.Join(err, malformed, checkOne(by, e))
	}
	return err
}

// trimSlash returns the path of a URL, one of users without a slash at its end.
func trimSlash(u *url.URL) string {
	if strings.HasPrefix(u.Path, "/api/user/") {
		return strings.TrimSuffix(u.Path, "/")
	}
	return u.Path
}

// methodsAt returns the described statuses by method of the resource at a URL; nothing if there is none. Every resource
// has OPTIONS, which is no operation, and every GET may be a HEAD.
func methodsAt(by Judge, u *url.URL) map[string][]string {
	methods := map[string][]string{}
	folder, name := path.Split(trimSlash(u))
	if name != "" && folder+name != "/api/user/count" { // "batch" may be a user's id, "count" not
		maps.Copy(methods, by.statuses[folder+"*"])
	}
	maps.Copy(methods, by.statuses[folder+name])
	if len(methods) == 0 || strings.Contains(strings.ToLower(u.RawPath), "%2f") {
		return nil
	}
	methods[http.MethodHead], methods[http.MethodOptions] = methods[http.MethodGet], nil
	return methods
}

// checkUndescribed checks the answer to what is no operation. A resource names its methods; all else is a problem.
func checkUndescribed(by Judge, e Exchange, methods []string) error {
	want, allowed := http.StatusMethodNotAllowed, strings.Fields(strings.ReplaceAll(e.Header.Get("Allow"), ",", " "))
	switch {
	case e.Status == http.StatusUnauthorized, e.Status == http.StatusForbidden, e.Status == http.StatusTooManyRequests:
		want, methods = e.Status, nil // before its path was looked at
	case e.Request.Method == http.MethodOptions && e.Request.Header.Get("Access-Control-Request-Method") != "" &&
		len(allowed) == 0:
		want, methods = http.StatusNoContent, nil // a preflight, likewise
	case len(methods) == 0:
		want = http.StatusNotFound
	case e.Request.Method == http.MethodOptions:
		want = http.StatusNoContent
	}
	if slices.Sort(allowed); e.Status != want || !slices.Equal(allowed, methods) {
		return fmt.Errorf("%s %s is no operation: expected %d that allows %v, found %d that allows %v", e.Request.Method,
			e.Request.URL, want, methods, e.Status, allowed)
	}
	if want == http.StatusNoContent || e.Request.Method == http.MethodHead {
		return nil
	}
	// The validator reaches the schema of a problem only through an operation.
	other := &http.Request{Method: http.MethodGet, URL: &url.URL{Path: "/livez"}, Header: http.Header{}}
	wrong, _ := by.validate(other, &http.Response{StatusCode: http.StatusBadRequest, Header: e.Header, Request: other,
		Body: io.NopCloser(strings.NewReader(e.Body))})
	if wrong != "" {
		return fmt.Errorf("%s %s: the answer %.300q is not a problem document: %s", e.Request.Method, e.Request.URL, e.Body, wrong)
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

// plainRequest returns the request of an exchange as the validator understands it. A HEAD is a GET. A body without a
// type is of the one that its route expects. An id that the validator would take for something else is replaced.
func plainRequest(e Exchange) *http.Request {
	request := e.Request.Clone(context.Background())
	request.Body = io.NopCloser(strings.NewReader(e.Sent))
	if request.Method == http.MethodHead {
		request.Method = http.MethodGet
	}
	folder, name := path.Split(trimSlash(request.URL))
	if name == "." || name == ".." || name == "batch" && request.Method != http.MethodPost {
		name = "other"
	}
	request.URL = &url.URL{Path: folder + name, RawQuery: request.URL.RawQuery}
	switch {
	case e.Sent == "" || request.Header.Get("Content-Type") != "":
	case request.Method == http.MethodPatch:
		request.Header.Set("Content-Type", "application/merge-patch+json")
	case name == "batch":
		request.Header.Set("Content-Type", ndjson)
	default:
		request.Header.Set("Content-Type", "application/json")
	}
	return request
}

// checkOne is Check for an operation whose bodies are one value each.
func checkOne(by Judge, e Exchange) error {
	asked, request := e.Request, plainRequest(e)
	ofAnswer, ofRequest := by.validate(request, &http.Response{StatusCode: e.Status, Header: e.Header, Request: request,
		Body: io.NopCloser(strings.NewReader(e.Body))})
	if asked.Method == http.MethodHead || e.Header.Get("Preference-Applied") == "return=minimal" {
		if ofAnswer = ""; e.Body != "" {
			ofAnswer = "expected no body"
		}
	}
	switch {
	case ofAnswer != "":
		return fmt.Errorf("%s %s: the answer %d %.300q is not as it is described: %s", asked.Method, asked.URL, e.Status,
			e.Body, ofAnswer)
	case ofRequest != "" && e.Status < http.StatusBadRequest:
		return fmt.Errorf("%s %s %.300q was answered %d, and the description refuses it: %s", asked.Method, asked.URL,
			e.Sent, e.Status, ofRequest)
	}
	return nil
}
