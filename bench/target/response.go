package target

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"tandem/bench/workload"
)

// maxItems is how many users of a page are checked as reads of theirs.
const maxItems = 8

// maxTouched is the largest number of nodes that an answer may name; more is no number of nodes.
const maxTouched = 1 << 10

// allowed are the statuses that an operation may be answered with when nothing has failed, the one that says that it
// was done first. The table never changes.
var allowed = map[string][]int{
	workload.OpCreate: {201, 409},
	workload.OpGet:    {200, 404},
	workload.OpUpdate: {200, 404, 412},
	workload.OpDelete: {204, 404},
	workload.OpCount:  {200},
	workload.OpList:   {200},
}

// Response is what came back from a service.
type Response struct {
	Header      http.Header
	Body        []byte
	Unsupported Unsupported // what it need not have
}

// readers read the body of an answer that says that an operation was done. The table never changes.
var readers = map[string]func(Sample, Response) (Sample, error){workload.OpCreate: readOne,
	workload.OpGet: readOne, workload.OpUpdate: readOne,
	workload.OpCount: readCount, workload.OpList: readList}

// ParseResponse reads an answer into a sample.
func ParseResponse(s Sample, a Response, status string) Sample {
	s.Tag = a.Header.Get("ETag")
	if s.Touched, _ = strconv.Atoi(a.Header.Get("Tandem-Nodes-Touched")); s.Touched > maxTouched {
		s.Touched = 0
	}
	if s.Failed = s.Status >= 500 || s.Status == http.StatusTooManyRequests; s.Failed {
		s.Err, s.Detail = "status "+status, fmt.Sprintf(": %.300s", bytes.TrimSpace(a.Body))
		return s
	}
	expected := allowed[s.Op.Kind]
	if a.Unsupported.Codes && s.Status >= 200 && s.Status < 300 {
		s.Status = expected[0]
	}
	if a.Unsupported.ETag {
		s.Tag = ""
	}
	if !slices.Contains(expected, s.Status) {
		s.Wrong = fmt.Sprintf("status %s, expected one of %v", status, expected)
		if s.Status >= 200 && s.Status < 300 {
			s.Wrong += " (--without codes, if the target says so that it was done)"
		}
		s.Wrong += fmt.Sprintf(": %.200s", a.Body)
		return s
	}
	read := readers[s.Op.Kind]
	if s.Status >= 300 || read == nil {
		return s
	}
	s, err := read(s, a)
	if err != nil {
		s.Wrong = fmt.Sprintf("status %d with an answer that cannot be read: %v: %.200q", s.Status, err, a.Body)
	}
	return s
}

// readOne reads the answer about one user. One that need not show the user says of a create that all of it is there,
// and of an update nothing.
func readOne(s Sample, a Response) (Sample, error) {
	if s.Tag == "" && !a.Unsupported.ETag {
		return s, errors.New("no ETag (--without etag, if the target has none)")
	}
	write := s.Op.Kind != workload.OpGet
	err := json.Unmarshal(a.Body, &s.Read)
	if write && a.Unsupported.Body && (err != nil || s.Read.ID == "") {
		if s.Read = (workload.User{}); s.Op.Kind == workload.OpCreate {
			s.Read = s.Op.User
		}
		return s, nil
	}
	if err == nil && s.Read.ID != s.Op.User.ID {
		s.Wrong = fmt.Sprintf("the answer is about user %q", s.Read.ID)
	}
	return s, err
}

// readCount reads how many users there are.
func readCount(s Sample, a Response) (Sample, error) {
	var got struct{ Count *uint64 }
	err := json.Unmarshal(a.Body, &got)
	if err == nil && got.Count == nil {
		err = errors.New("no count in it")
	}
	if err == nil {
		s.Count = *got.Count
	}
	return s, err
}

// readList reads a page of users, and how many there are in all.
func readList(s Sample, a Response) (Sample, error) {
	total := a.Header.Get("X-Total-Count")
	if s.Uncounted = a.Unsupported.Total; !s.Uncounted {
		n, err := strconv.ParseUint(total, 10, 64)
		if err != nil {
			return s, fmt.Errorf("X-Total-Count is %q (--without total, if the target has none)", total)
		}
		s.Count = n
	}
	err := json.Unmarshal(a.Body, &s.Items)
	ids := map[string]bool{}
	for _, u := range s.Items {
		ids[u.ID] = true
	}
	if err == nil && (len(ids) != len(s.Items) || uint64(len(ids)) > s.Op.Limit) {
		s.Wrong = fmt.Sprintf("a page of %d users, %d different ones, at most %d were asked for", len(s.Items),
			len(ids), s.Op.Limit)
	}
	s.Items = slices.Clone(s.Items[:min(len(s.Items), maxItems)])
	return s, err
}
