package load

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"tandem/bench/target"
	"tandem/bench/workload"
)

// A run that is ended while it lists its users has found nothing wrong.
func TestAnInterruptedListProvesNothing(t *testing.T) {
	early := make(chan struct{})
	empty := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "[]") }))
	defer empty.Close()

	c := target.NewClient(target.Service{URL: empty.URL}, 1, true, time.Minute, time.Now())
	defer c.Close()
	c.Early = early
	b := backRead{c: c, found: ReadBack{Present: 1, Count: 1, Users: map[string]workload.User{"a": {ID: "a"}}}}
	if readPages(b).found.ListMismatch == "" || walkBack(b).found.ListMismatch == "" {
		t.Fatal("the list lacks a user, and that is not reported")
	}
	close(early)
	if found := walkBack(readPages(b)).found; found.ListMismatch != "" || found.Walked {
		t.Errorf("%+v", found)
	}
}
