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

// A run that is interrupted while listing its users reports no mismatch.
func TestInterruptedListReportsNoMismatch(t *testing.T) {
	early := make(chan struct{})
	empty := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "[]") }))
	defer empty.Close()

	c := target.NewClient(target.Service{URL: empty.URL}, 1, true, time.Minute, time.Now())
	defer c.Close()
	c.Early = early
	b := ReadBack{Present: 1, Count: 1, Users: map[string]workload.User{"a": {ID: "a"}}}
	if checkPages(c, b.Users, 1) == "" || VerifyList(c, b.Users, 0) == "" || checkLists(c, b, 0).ListMismatch == "" {
		t.Fatal("a user missing from the list was not reported")
	}

	close(early)
	if got := checkLists(c, b, 0); got.ListMismatch != "" || got.Walked {
		t.Errorf("got %+v, want no mismatch and Walked = false", got)
	}
}
