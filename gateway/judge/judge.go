// Package judge holds a gateway's requests and answers against its description (OpenAPI 3.1). Only tests use it: those
// of the gateway, and those of real clusters.
package judge

import (
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// Judge says what a description has against an answer, and against the request that it is for; "" if nothing.
type Judge func(request *http.Request, response *http.Response) (ofAnswer, ofRequest string)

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
	if !isDescribable(e) {
		return nil
	}
	if e.Header.Get("Content-Encoding") == "gzip" {
		if e.Body, err = decompress(e.Body); err != nil {
			return err
		}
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

// describedPath matches the paths that are checked, without a slash at their end.
var describedPath = regexp.MustCompile(
	`^/(api/user(/[^/]+)?|livez|readyz|healthz|metrics|status|docs(/[^/]+)?|openapi\.(yaml|json))$`)

// isDescribable tells whether the description can say something of an exchange. What HEAD and OPTIONS do is said of all
// resources at once, as is an answer without its body; what is asked behind a prefix the description cannot know, and
// the dots of a path the validator takes out.
func isDescribable(e Exchange) bool {
	method, path := e.Request.Method, strings.TrimSuffix(e.Request.URL.Path, "/")
	general := method == http.MethodHead || method == http.MethodOptions || e.Status == http.StatusMethodNotAllowed ||
		e.Header.Get("Preference-Applied") != ""
	dots := strings.HasSuffix(path, "/.") || strings.HasSuffix(path, "/..")
	onlyAlike := strings.HasSuffix(path, "/batch") && method != http.MethodPost ||
		strings.Contains(e.Body, "nothing is served at")
	return describedPath.MatchString(path) && !general && !dots && !onlyAlike
}

func decompress(body string) (string, error) {
	reader, err := gzip.NewReader(strings.NewReader(body))
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(reader)
	return string(text), err
}

// checkOne is Check for bodies that are one value each. A body without a type is of the one that its route expects.
func checkOne(by Judge, e Exchange) error {
	asked := e.Request
	request, err := http.NewRequest(asked.Method, "http://x/", strings.NewReader(e.Sent))
	if err != nil {
		return err
	}
	path := strings.TrimSuffix(asked.URL.Path, "/")
	request.URL.Path, request.URL.RawQuery, request.Header = path, asked.URL.RawQuery, asked.Header.Clone()
	switch {
	case e.Sent == "" || request.Header.Get("Content-Type") != "":
	case asked.Method == http.MethodPatch:
		request.Header.Set("Content-Type", "application/merge-patch+json")
	case strings.HasSuffix(path, "/batch"):
		request.Header.Set("Content-Type", ndjson)
	default:
		request.Header.Set("Content-Type", "application/json")
	}
	ofAnswer, ofRequest := by(request, &http.Response{StatusCode: e.Status, Header: e.Header, Request: request,
		Body: io.NopCloser(strings.NewReader(e.Body))})
	switch {
	case ofAnswer != "":
		return fmt.Errorf("%s %s: the answer %d %.300q is not as it is described: %s", asked.Method, path, e.Status,
			e.Body, ofAnswer)
	case ofRequest != "" && e.Status < http.StatusBadRequest:
		return fmt.Errorf("%s %s %.300q was answered %d, and the description refuses it: %s", asked.Method, asked.URL,
			e.Sent, e.Status, ofRequest)
	}
	return nil
}
