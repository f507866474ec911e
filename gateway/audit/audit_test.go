package audit

import (
	"log/slog"
	"os"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"golang.org/x/time/rate"
)

// countOf reads a counter.
func countOf(t *testing.T, c prometheus.Counter) float64 {
	m := dto.Metric{}
	if err := c.Write(&m); err != nil {
		t.Fatal(err)
	}
	return m.GetCounter().GetValue()
}

// Entries that do not fit the queue or cannot be written are dropped and counted.
func TestRecordNeverBlocks(t *testing.T) {
	a := newLog()
	a.lines = make(chan Entry, 2)
	for range 5 {
		Record(a, Entry{})
	}
	if got := countOf(t, a.dropped); got != 3 {
		t.Errorf("%v of 5 lines are dropped, where there is room for 2", got)
	}
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	go run(a, full, nil, slog.New(slog.DiscardHandler))
	Flush(t.Context(), a)
	Flush(t.Context(), a)
	if got := countOf(t, a.dropped); got != 5 {
		t.Errorf("%v of 5 lines are dropped, where the disk is full", got)
	}
}

// If the disk fills up inside a line, later lines stay readable.
func TestPartialLineIsTerminated(t *testing.T) {
	for _, c := range []struct {
		pending string
		written int
		next    string
		lost    int
	}{{"", 0, "", 0}, {"a\nb\n", 4, "", 0}, {"a\nb\n", 2, "", 1}, {"a\nb\n", 0, "", 2}, {"a\nbc\n", 3, "\n", 1},
		{"a\nbc\n", 4, "\n", 1}, {"\na\n", 0, "\n", 1}, {"\na\n", 1, "", 1}, {"\na\n", 3, "", 0}, {"\n", 0, "\n", 0}} {
		if next, lost := afterWrite([]byte(c.pending), c.written); string(next) != c.next || lost != c.lost {
			t.Errorf("%d of %q: %q and %d lost, expected %q and %d", c.written, c.pending, next, lost, c.next, c.lost)
		}
	}
}

// Entries about rejected requests neither fill the log nor displace entries about writes.
func TestRejectionsAreRateLimited(t *testing.T) {
	a := newLog()
	for range 10 * rejectedBurst {
		RecordRejected(a, Entry{})
	}
	if n := len(a.lines); n < rejectedBurst || n > 3*rejectedBurst {
		t.Errorf("%d lines about %d rejected calls", n, 10*rejectedBurst)
	}
	a.rejected.SetLimit(rate.Inf)
	for range 2 * queueSize {
		RecordRejected(a, Entry{})
	}
	if n := len(a.lines); n != rejectedQueueSize || countOf(t, a.dropped) != 0 {
		t.Errorf("%d lines about rejected calls wait", n)
	}
	Record(a, Entry{ID: "a"})
	if len(a.lines) != rejectedQueueSize+1 {
		t.Error("there is no room for a write")
	}
}
