package measure

import (
	"context"
	"errors"
	"maps"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tandem/bench/peers/loop"
	"tandem/bench/peers/system"
)

func moments(start time.Time, ms ...int) []time.Time {
	var list []time.Time
	for _, m := range ms {
		list = append(list, start.Add(time.Duration(m)*time.Millisecond))
	}
	return list
}

func TestLongestGap(t *testing.T) {
	for name, test := range map[string]struct {
		successes []int
		want      float64
	}{
		"spans the fault":       {[]int{90, 95, 180, 190, 200}, 85},
		"before the fault":      {[]int{0, 99, 130, 160, 190}, 31},
		"second outage":         {[]int{99, 110, 111, 195}, 84},
		"no recovery":           {[]int{95, 101}, 99},
		"none before the fault": {[]int{170, 200}, 70},
		"none at all":           {nil, 100},
	} {
		start := time.Now()
		bounds := moments(start, 100, 200)
		if got := milliseconds(longestGap(moments(start, test.successes...), bounds[0], bounds[1])); got != test.want {
			t.Errorf("%s: got %v ms, want %v", name, got, test.want)
		}
	}
}

// A success just after the fault must not end a trial, nor must reads that continue while writes fail.
func TestSteadyNeedsWritesAndReads(t *testing.T) {
	start := time.Now()
	outcomes := make(chan outcome, 2000)
	for ms := 0; ms < 8000; ms += 10 {
		at := moments(start, ms)[0]
		outcomes <- outcome{at: at}
		if ms <= 10 || ms >= 5000 {
			outcomes <- outcome{write: true, at: at}
		}
	}

	h, err := awaitSteady(t.Context(), history{}, outcomes, start)
	if err != nil {
		t.Fatal(err)
	}
	writes, reads := longestGap(h.writes, start, h.last()), longestGap(h.reads, start, h.last())
	if milliseconds(writes) != 4990 || milliseconds(reads) != 10 {
		t.Errorf("got gaps of %v and %v, want 4.99s and 10ms", writes, reads)
	}
}

// store is a cluster and its client. Each request takes a millisecond.
type store struct {
	values       sync.Map
	losesUpdates bool
}

func (s *store) Servers() []int { return []int{os.Getpid()} }

func (s *store) Callers(context.Context, int) ([]loop.Caller, error) {
	return system.CallersOf([]system.Client{s, s, s}, false), nil
}

func (s *store) Create(_ context.Context, key string, value []byte) error {
	time.Sleep(time.Millisecond)
	if _, exists := s.values.LoadOrStore(key, string(value)); exists {
		return errors.New("exists")
	}
	return nil
}

func (s *store) Update(_ context.Context, key string, value []byte) error {
	time.Sleep(time.Millisecond)
	if _, exists := s.values.Load(key); !exists {
		return errors.New("missing")
	}
	if !s.losesUpdates {
		s.values.Store(key, string(value))
	}
	return nil
}

func (s *store) Read(_ context.Context, key string) ([]byte, error) {
	time.Sleep(time.Millisecond)
	value, _ := s.values.Load(key)
	return []byte(value.(string)), nil
}

func TestSignUpsNeedUniqueEmails(t *testing.T) {
	_, err := Throughput(t.Context(), &store{}, Load{Callers: 3, Users: 3, SignUps: true})
	if err == nil || !strings.Contains(err.Error(), "a duplicate email was accepted") {
		t.Errorf("got %v", err)
	}
}

func TestReadsCanBeShorterThanWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		load := Load{Callers: 3, Users: 10, Duration: 100 * time.Millisecond, ReadDuration: 10 * time.Millisecond}
		samples, err := Throughput(t.Context(), &store{}, load)
		if err != nil {
			t.Fatal(err)
		}

		got := map[string]int{}
		for _, s := range samples {
			got[s.Operation] = s.Requests
		}
		if want := map[string]int{loop.Update: 300, loop.Read: 30, loop.Create: 300}; !maps.Equal(got, want) {
			t.Errorf("got the requests %v, want %v", got, want)
		}
	})
}

func TestThroughputChecksEveryRead(t *testing.T) {
	for _, loses := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			load := Load{Callers: 3, Users: 10, Duration: 100 * time.Millisecond, Accounts: true}
			samples, err := Throughput(t.Context(), &store{losesUpdates: loses}, load)
			if err != nil || len(samples) != 3 {
				t.Fatalf("got %v, %v", samples, err)
			}

			for _, s := range samples {
				wantFailure := loses && s.Operation == loop.Read
				if s.Requests+s.Failed != 300 || strings.HasPrefix(s.Failure, "got ") != wantFailure ||
					s.Failed > 0 != wantFailure {
					t.Errorf("loses updates: %v; got %+v", loses, s)
				}
			}
		})
	}
}
