package forward

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"

	"tandem/wire/api"
	"tandem/wire/certs"
)

// logLines receives each line of a log, and drops those for which it has no room.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	select {
	case l <- string(line):
	default:
	}
	return len(line), nil
}

func TestEachStateOfAnAggregatorIsReported(t *testing.T) {
	cluster := uuid.New()
	partitions := make(chan string) // the partition that each probe reports; "" breaks the connection
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		partition := <-partitions
		if partition == "" {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set(api.PartitionHeader, partition)
		w.Header().Set(api.IncarnationHeader, cluster.String())
	})) // never closed, because the pool would go on probing whichever server got its port
	defer close(partitions)

	lines := make(logLines, 16)
	pool := Start([]string{mock.Listener.Addr().String()}, func() [16]byte { return cluster }, certs.Source{},
		prometheus.NewRegistry(), slog.New(slog.NewTextHandler(lines, nil)))

	for _, step := range []struct{ partition, logs, state string }{
		{"", "cannot use an aggregator", api.AggregatorUnreachable},
		{"1/2", "the aggregator has --partition 1/2", api.AggregatorMismatched},
		{"0/1", "reading from an aggregator", api.AggregatorUp},
	} {
		end := time.After(logInterval / 2) // fail if a warning is postponed by logInterval
		for line := ""; !strings.Contains(line, step.logs); {
			select {
			case partitions <- step.partition:
			case line = <-lines:
			case <-end:
				t.Fatalf("%q was not logged", step.logs)
			}
		}

		if got := Describe(pool)[0]; got.State != step.state || (got.Reason == "") != (got.State == api.AggregatorUp) {
			t.Errorf("got %+v, want the state %s", got, step.state)
		}
	}
}

func TestStaleAggregatorIsReportedAndStillAsked(t *testing.T) {
	cluster := uuid.New()
	var isStale atomic.Bool
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(api.PartitionHeader, "0/1")
		w.Header().Set(api.IncarnationHeader, cluster.String())
		if isStale.Load() {
			w.Header().Set(api.DisconnectedHeader, "true")
			w.WriteHeader(http.StatusServiceUnavailable)
			_ = json.NewEncoder(w).Encode(api.AggregatorReadiness{Checks: []api.CheckResult{
				{Name: api.AggregatorFeedCheck, Reason: "no news"}, {Name: "snapshot", Reason: "full"}}})
		}
	})) // never closed, because the pool would go on probing whichever server got its port

	pool := Start([]string{mock.Listener.Addr().String()}, func() [16]byte { return cluster }, certs.Source{},
		prometheus.NewRegistry(), slog.New(slog.DiscardHandler))

	for _, reason := range []string{"no news", ""} {
		isStale.Store(reason != "")
		for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
			got := Describe(pool)[0]
			if got.State == api.AggregatorUp && got.Stale == isStale.Load() && got.Reason == reason &&
				Read(&pool[0], "a", false, time.Minute) != nil {
				break
			}
			if time.Now().After(end) {
				t.Fatalf("got %+v, want it up with the reason %q", got, reason)
			}
		}
	}
}
