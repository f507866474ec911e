package target

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/workload"
)

func TestErrorsAreBlamedOnTheRightParty(t *testing.T) {
	wrap := func(err error) error { // wraps an error as an HTTP client would
		dial := &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", err)}
		return &url.Error{Op: "Get", URL: "http://x", Err: dial}
	}
	for _, c := range []struct {
		err   error
		party cluster.Party
	}{
		{wrap(syscall.EMFILE), cluster.OfGenerator},
		{wrap(syscall.ENFILE), cluster.OfGenerator},
		{wrap(syscall.EADDRNOTAVAIL), cluster.OfGenerator},
		{wrap(syscall.EADDRINUSE), cluster.OfGenerator},
		{wrap(syscall.ENOBUFS), cluster.OfGenerator},
		{wrap(syscall.ENOMEM), cluster.OfGenerator},
		{wrap(syscall.EPERM), cluster.OfGenerator},
		{wrap(syscall.EACCES), cluster.OfGenerator},
		{wrap(syscall.ENETUNREACH), cluster.OfNetwork},
		{wrap(syscall.ENETDOWN), cluster.OfNetwork},
		{wrap(&net.DNSError{Err: "no such host", Name: "x", IsNotFound: true}), cluster.OfNetwork},
		{wrap(&net.DNSError{Err: "i/o timeout", Name: "x", IsTimeout: true}), cluster.OfNetwork},
		{wrap(&net.DNSError{UnwrapErr: syscall.EMFILE, Err: "socket", Name: "x"}), cluster.OfGenerator},
		{wrap(syscall.EHOSTUNREACH), cluster.OfTarget}, // the target's host or container is gone
		{wrap(syscall.ECONNREFUSED), cluster.OfTarget},
		{wrap(syscall.ECONNRESET), cluster.OfTarget},
		{wrap(syscall.EPIPE), cluster.OfTarget},
		{wrap(syscall.ETIMEDOUT), cluster.OfTarget},
		{io.EOF, cluster.OfTarget},
		{io.ErrUnexpectedEOF, cluster.OfTarget},
		{context.DeadlineExceeded, cluster.OfTarget},
		{errors.New("malformed HTTP response"), cluster.OfTarget},
	} {
		if got := cluster.Blame(c.err); got != c.party {
			t.Errorf("Blame(%v) = %d, want %d", c.err, got, c.party)
		}
	}
	one := &net.OpError{Op: "read", Net: "tcp", Source: &net.TCPAddr{Port: 4711},
		Err: os.NewSyscallError("read", syscall.ECONNRESET)}
	got := FailureReason(&url.Error{Op: "Get", URL: "http://x/1", Err: one})
	if strings.Contains(got, "4711") || !strings.Contains(got, "reset by peer") {
		t.Errorf("got reason %q, want the cause without the port", got)
	}
}

// Cached addresses stay in use while the name server fails.
func TestNamesAreResolvedInTheBackground(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"count":3}`)
	}))
	defer server.Close()
	_, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	quit, attempts := make(chan struct{}), make(chan int, 1)
	defer close(quit)
	attempts <- 0
	lookup := func(ctx context.Context, host string) ([]string, error) {
		n := <-attempts
		if attempts <- n + 1; n != 1 {
			return nil, &net.DNSError{Err: "server misbehaving", Name: host}
		}
		return []string{"127.0.0.1"}, nil
	}
	dial := newDialer("gateway.test", port, time.Minute, lookup, quit)
	conn, err := dial(t.Context(), "tcp", "")
	if cluster.Blame(err) != cluster.OfNetwork {
		t.Errorf("failed lookup: got error %v, want a network error", err)
	}
	for end := time.Now().Add(time.Minute); err != nil && time.Now().Before(end); {
		conn, err = dial(t.Context(), "tcp", "")
	}
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	cache := make(chan lookupResult)
	go cacheAddresses(lookup, "gateway.test", cache, quit) // every lookup fails from now on
	if got := <-cache; got.Err == nil {
		t.Errorf("got %+v, want a lookup error", got)
	}
	if conn, err = dial(t.Context(), "tcp", ""); err != nil {
		t.Errorf("dial during a DNS outage: %v", err)
	} else {
		conn.Close()
	}
}

// A header from the target must not determine how much memory a report uses.
func TestImplausibleNodesTouchedIsIgnored(t *testing.T) {
	for text, want := range map[string]int{"2": 2, "99999999999": 0, "-1": -1, "x": 0} {
		response := Response{Header: http.Header{"Tandem-Nodes-Touched": {text}}}
		s := ParseResponse(Sample{Op: workload.Operation{Kind: workload.OpGet}, Status: 404}, response, "404 Not Found")
		if s.Touched != want {
			t.Errorf("header %q: got %d nodes, want %d", text, s.Touched, want)
		}
	}
}

func TestAnIncrementIsSentWithPatch(t *testing.T) {
	op := workload.Operation{Kind: workload.OpUpdate, User: workload.User{ID: "a"}, Change: workload.Change{Credits: 1}}
	r, err := newRequest(t.Context(), "http://gateway.test", op, "", 1)
	if err != nil || r.Method != http.MethodPatch || r.URL.Path != "/api/user/a" {
		t.Errorf("got %+v, %v", r, err)
	}
}
