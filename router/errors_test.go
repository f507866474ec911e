package router

import (
	"errors"
	"net"
	"testing"
	"time"

	"tandem/wire/peer"
)

// A message names the address once, and mentions the deadline only if it has passed.
func TestFailureMessages(t *testing.T) {
	at := downtime{route: peer.Route{Name: "db-2", Address: "127.0.0.1:7402"}, known: "127.0.0.1:7402",
		since: time.Date(2030, 1, 2, 4, 4, 5, 0, time.FixedZone("CET", 3600))}
	cause := &net.OpError{Op: "dial", Net: "tcp", Addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 7402},
		Err: errors.New("connection refused")}
	recent := disconnectedError(at, cause)
	at.isPersistent = true
	long := disconnectedError(at, cause)
	const passed, ahead = true, false
	const where = "db-2 (127.0.0.1:7402) "
	for _, c := range []struct {
		late   bool
		reason error
		want   string
	}{
		{passed, recent, "no response within the deadline: " + where + "cannot be reached: connection refused"},
		{ahead, long, "no replica is available: " + where +
			"has been unreachable since 2030-01-02 03:04:05 UTC: connection refused"},
		{passed, timeoutError("db-1"), "no response within the deadline: db-1 is not responding"},
		{passed, queueFullError("db-1"), "no response within the deadline: too many requests are queued for db-1"},
	} {
		if got := FailureError(c.late, c.reason).Error(); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
	if !errors.Is(long, errPersistent) || errors.Is(recent, errPersistent) || !errors.Is(recent, errNotSent) ||
		errors.Is(timeoutError("db-1"), errNotSent) || !errors.Is(timeoutError("db-1"), errLink) {
		t.Error("an error has the wrong classes")
	}
}

func TestResolvedAddressIsReported(t *testing.T) {
	cause := &net.OpError{Op: "dial", Net: "tcp", Addr: &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1), Port: 7400},
		Err: errors.New("connection refused")}
	got := disconnectedError(downtime{route: peer.Route{Name: "db-2", Address: "db-2:7400"}}, cause).Error()
	if got != "db-2 (db-2:7400) cannot be reached: dial tcp 10.0.0.1:7400: connection refused" {
		t.Errorf("got %q, want both the name and the resolved address", got)
	}
}

func TestCurrentAddressIsReportedAfterADialOfTheFormerOne(t *testing.T) {
	down := downtime{route: peer.Route{Name: "db-2", Address: "former:7400"}, known: "current:7400"}
	got := disconnectedError(down, errors.New("refused")).Error()
	if want := "db-2 (current:7400) cannot be reached: also tried former:7400: refused"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
