package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/bench/load"
	"tandem/bench/target"
	"tandem/bench/workload"
)

// The detail of a 503 response appears in the caller's error.
func TestErrorsIncludeTheProblemDetail(t *testing.T) {
	const why = "no response within the deadline: db-1 is not responding"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, `{"status":503,"detail":"`+why+`"}`+"\n")
	}))
	defer server.Close()
	c := target.NewClient(target.Service{URL: server.URL}, 1, true, time.Minute, time.Now())
	defer c.Close()
	_, _, listErr := target.FetchPage(t.Context(), c, server.URL)
	_, countErr := load.AwaitCount(t.Context(), c, time.Now())
	for what, err := range map[string]error{"a list": listErr, "a count": countErr} {
		if err == nil || !strings.Contains(err.Error(), "503") || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: got error %v, want it to contain the status and the detail", what, err)
		}
	}
	// A sample's Err omits the detail, because failures are grouped by that text.
	if s := target.Send(c, workload.Operation{Kind: workload.OpCount}, "", 0); s.Err != "status 503 Service Unavailable" {
		t.Errorf("got Err %q, want only the status line", s.Err)
	}
}
