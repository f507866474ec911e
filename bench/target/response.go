package target

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/workload"
	"tandem/wire/api"
)

// Sample records the outcome of one request. Times are relative to the start of the run.
type Sample struct {
	Op       workload.Operation
	Phase    string
	Intended time.Duration // when the request was scheduled to start
	Sent     time.Duration // when the request was handed to the HTTP client
	Done     time.Duration // when the response was read or the request failed
	Queued   bool          // the request started late because the limit on requests in flight was reached

	Status  int  // the HTTP status, or 0 if there was no response
	Failed  bool // there was no response, or its status was 5xx or 429
	Cell    int  // the group of users that the request addresses, for tracking outages; see load.Tally
	Timeout bool
	Blame   cluster.Party // if there was no response: whether the target, the network or the generator is at fault
	Err     string        // the reason for a failure; equal failures have equal text
	Detail  string        // the start of a failure's response body, prefixed with ": "

	NoEffect bool // the request failed, and package client promises that it had no effect

	Read      workload.User   // the user in the response
	Items     []workload.User // the first users of a list, or the user that a lookup found
	Taken     string          // the unique field for whose value a write was refused
	Tag       string          // the response's ETag
	Match     string          // the request's If-Match
	Count     uint64          // the result of a count, or a list's X-Total-Count
	Uncounted bool            // the service reports no total with a list
	Touched   int             // the response's Tandem-Nodes-Touched header, or 0 if absent
	Wrong     string          // how the response contradicts itself or the request; "" if it does not
}

// maxItems is how many users of a page are kept for the linearizability check.
const maxItems = 8

// maxTouched is the largest plausible value of the header Tandem-Nodes-Touched. Larger values are ignored, because a
// report allocates memory in proportion to the value.
const maxTouched = 1 << 10

// expectedStatuses lists the statuses that a healthy service may return for each operation, success first.
var expectedStatuses = map[string][]int{
	workload.OpCreate: {201, 409},
	workload.OpGet:    {200, 404},
	workload.OpUpdate: {200, 404, 412},
	workload.OpDelete: {204, 404, 412},
	workload.OpCount:  {200},
	workload.OpList:   {200},
	workload.OpLookup: {200},
}

// IsInvalid reports whether a status rejects a request as such, whatever is stored.
func IsInvalid(status int) bool {
	return status == http.StatusBadRequest || status == http.StatusUnprocessableEntity
}

// Response is the header and body of an HTTP response.
type Response struct {
	Header      http.Header
	Body        []byte
	Unsupported Unsupported // the features that the service lacks, which the response need not have
}

// ParseResponse fills in a sample from its response. The caller must have set s.Op and s.Status. statusLine is used in
// messages.
func ParseResponse(s Sample, r Response, statusLine string) Sample {
	s.Tag = r.Header.Get("ETag")
	s.Touched, _ = strconv.Atoi(r.Header.Get("Tandem-Nodes-Touched"))
	if s.Touched > maxTouched {
		s.Touched = 0
	}

	s.Failed = s.Status >= http.StatusInternalServerError || s.Status == http.StatusTooManyRequests
	if s.Failed {
		s.Err = "status " + statusLine
		s.Detail = fmt.Sprintf(": %.300s", bytes.TrimSpace(r.Body))
		return s
	}

	if s.Status == http.StatusConflict {
		var problem struct{ Code, Field string }
		if json.Unmarshal(r.Body, &problem) == nil && problem.Code == api.CodeNotUnique && problem.Field != "" {
			s.Taken = problem.Field
			return s
		}
	}

	expected := expectedStatuses[s.Op.Kind]
	success := s.Status/100 == 2
	if r.Unsupported.Codes && success {
		s.Status = expected[0]
	}
	if r.Unsupported.ETag {
		s.Tag = ""
	}

	if !slices.Contains(expected, s.Status) {
		hint := ""
		if success {
			hint = " (use --without codes if the target reports success this way)"
		}
		s.Wrong = fmt.Sprintf("status %s, expected one of %v%s: %.200s", statusLine, expected, hint, r.Body)
		return s
	}
	if !success {
		return s
	}

	var err error
	switch s.Op.Kind {
	case workload.OpCreate, workload.OpGet, workload.OpUpdate:
		s, err = parseUser(s, r)
	case workload.OpCount:
		s.Count, err = parseCount(r.Body)
	case workload.OpList:
		s, err = parseList(s, r)
	case workload.OpLookup:
		s.Items, err = parseLookup(s.Op, r.Body)
	}
	if err != nil {
		s.Wrong = fmt.Sprintf("status %d with an invalid response: %v: %.200q", s.Status, err, r.Body)
	}

	return s
}

// parseUser parses the response to a create, get or update.
func parseUser(s Sample, r Response) (Sample, error) {
	if s.Tag == "" && !r.Unsupported.ETag {
		return s, errors.New("no ETag (use --without etag if the target has none)")
	}

	var read JSONUser
	err := json.Unmarshal(r.Body, &read)
	s.Read = fromJSON(read)

	// With --without body, the response to a write need not contain the user. Assume that a create stored what was
	// sent, and treat the result of an update as unknown.
	if s.Op.Kind != workload.OpGet && r.Unsupported.Body && (err != nil || s.Read.ID == "") {
		s.Read = workload.User{}
		if s.Op.Kind == workload.OpCreate {
			s.Read = s.Op.User
		}
		return s, nil
	}

	if err == nil && s.Read.ID != s.Op.User.ID {
		s.Wrong = fmt.Sprintf("the response contains user %q instead of the requested user", s.Read.ID)
	}
	return s, err
}

// parseCount parses the body of a count response.
func parseCount(body []byte) (uint64, error) {
	var parsed struct{ Count *uint64 }
	if err := json.Unmarshal(body, &parsed); err != nil {
		return 0, err
	}
	if parsed.Count == nil {
		return 0, errors.New("the body has no count field")
	}

	return *parsed.Count, nil
}

// parseLookup parses the response to a lookup by a unique value.
func parseLookup(op workload.Operation, body []byte) ([]workload.User, error) {
	found, err := decodeUsers(body)
	field, value := workload.Sought(op)
	if len(found) > 1 || len(found) == 1 && !workload.HasValue(found[0], field, value) {
		return nil, fmt.Errorf("expected at most one user, with %s %q", field, value)
	}
	return found, err
}

// parseList parses a page of users and the total that comes with it.
func parseList(s Sample, r Response) (Sample, error) {
	s.Uncounted = r.Unsupported.Total
	if !s.Uncounted {
		header := r.Header.Get("X-Total-Count")
		total, err := strconv.ParseUint(header, 10, 64)
		if err != nil {
			return s, fmt.Errorf("X-Total-Count is %q (use --without total if the target has none)", header)
		}
		s.Count = total
	}

	page, err := decodeUsers(r.Body)
	return withPage(s, page), err
}

// withPage records the users of a list in its sample, and checks that they are distinct and within the limit.
func withPage(s Sample, page []workload.User) Sample {
	s.Items = slices.Clone(page[:min(len(page), maxItems)])

	ids := map[string]bool{}
	for _, u := range page {
		ids[u.ID] = true
	}
	if len(ids) != len(page) || uint64(len(ids)) > s.Op.Limit {
		s.Wrong = fmt.Sprintf("the page has %d users, %d of them distinct; the limit was %d",
			len(page), len(ids), s.Op.Limit)
	}

	return s
}
