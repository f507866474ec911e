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

func TestWhoseFaultAnErrorIs(t *testing.T) {
	asked := func(err error) error { // as an HTTP client returns it
		dial := &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", err)}
		return &url.Error{Op: "Get", URL: "http://x", Err: dial}
	}
	for _, c := range []struct {
		err   error
		whose cluster.Party
	}{
		{asked(syscall.EMFILE), cluster.OfGenerator},
		{asked(syscall.ENFILE), cluster.OfGenerator},
		{asked(syscall.EADDRNOTAVAIL), cluster.OfGenerator},
		{asked(syscall.EADDRINUSE), cluster.OfGenerator},
		{asked(syscall.ENOBUFS), cluster.OfGenerator},
		{asked(syscall.ENOMEM), cluster.OfGenerator},
		{asked(syscall.EPERM), cluster.OfGenerator},
		{asked(syscall.EACCES), cluster.OfGenerator},
		{asked(syscall.ENETUNREACH), cluster.OfNetwork},
		{asked(syscall.ENETDOWN), cluster.OfNetwork},
		{asked(&net.DNSError{Err: "no such host", Name: "x", IsNotFound: true}), cluster.OfNetwork},
		{asked(&net.DNSError{Err: "i/o timeout", Name: "x", IsTimeout: true}), cluster.OfNetwork},
		{asked(&net.DNSError{UnwrapErr: syscall.EMFILE, Err: "socket", Name: "x"}), cluster.OfGenerator},
		{asked(syscall.EHOSTUNREACH), cluster.OfTarget}, // its host or container is gone
		{asked(syscall.ECONNREFUSED), cluster.OfTarget},
		{asked(syscall.ECONNRESET), cluster.OfTarget},
		{asked(syscall.EPIPE), cluster.OfTarget},
		{asked(syscall.ETIMEDOUT), cluster.OfTarget},
		{io.EOF, cluster.OfTarget},
		{io.ErrUnexpectedEOF, cluster.OfTarget},
		{context.DeadlineExceeded, cluster.OfTarget},
		{errors.New("malformed HTTP response"), cluster.OfTarget},
	} {
		if got := cluster.Blame(c.err); got != c.whose {
			t.Errorf("%v is of party %d, expected %d", c.err, got, c.whose)
		}
	}
	one := &net.OpError{Op: "read", Net: "tcp", Source: &net.TCPAddr{Port: 4711},
		Err: os.NewSyscallError("read", syscall.ECONNRESET)}
	got := FailureReason(&url.Error{Op: "Get", URL: "http://x/1", Err: one})
	if strings.Contains(got, "4711") || !strings.Contains(got, "reset by peer") {
		t.Errorf("the reason is %q", got)
	}
}

// A name is looked up apart from requests: the addresses that worked hold while the name server does not answer.
func TestNamesAreLookedUpApart(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"count":3}`)
	}))
	defer server.Close()
	_, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	quit, tries := make(chan struct{}), make(chan int, 1)
	defer close(quit)
	tries <- 0
	ask := func(ctx context.Context, host string) ([]string, error) {
		n := <-tries
		if tries <- n + 1; n != 1 {
			return nil, &net.DNSError{Err: "server misbehaving", Name: host}
		}
		return []string{"127.0.0.1"}, nil
	}
	dial := dialTo("gateway.test", port, time.Second, ask, quit)
	conn, err := dial(t.Context(), "tcp", "")
	if cluster.Blame(err) != cluster.OfNetwork {
		t.Errorf("a name that is not known: %v", err)
	}
	for end := time.Now().Add(time.Minute); err != nil && time.Now().Before(end); {
		conn, err = dial(t.Context(), "tcp", "")
	}
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	book := make(chan look)
	go keepAddresses(ask, "gateway.test", book, quit) // its first look-up fails, as all from now on
	if got := <-book; got.Err == nil {
		t.Errorf("%+v", got)
	}
	if conn, err = dial(t.Context(), "tcp", ""); err != nil {
		t.Errorf("a name server that is gone costs a connection: %v", err)
	} else {
		conn.Close()
	}
}

// The header of a stranger does not decide how much memory a report takes.
func TestAbsurdNodesTouchedAreNone(t *testing.T) {
	for text, want := range map[string]int{"2": 2, "99999999999": 0, "-1": -1, "x": 0} {
		said := Response{Header: http.Header{"Tandem-Nodes-Touched": {text}}}
		s := ParseResponse(Sample{Op: workload.Operation{Kind: workload.OpGet}, Status: 404}, said, "404 Not Found")
		if s.Touched != want {
			t.Errorf("%q: %d nodes", text, s.Touched)
		}
	}
}
