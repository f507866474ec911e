package forward

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/wire/api"
	"tandem/wire/certs"
)

func TestAggregatorsNeedNotKnowTheirNames(t *testing.T) {
	requests := make(chan *http.Request, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { requests <- r }))
	defer server.Close()

	a := &Aggregator{address: server.Listener.Addr().String(), transport: NewTransport(certs.Source{}),
		cluster: func() (cluster [16]byte) { return cluster }}
	_, err := send(a, "GET", "/api/user/a", time.Minute)
	if len(requests) == 0 {
		t.Fatal(err)
	}
	if r := <-requests; strings.Contains(a.address, r.Host) || api.ForeignHost(r, nil) != "" {
		t.Errorf("got the host %q, want a fixed name that every aggregator serves", r.Host)
	}
}
