package report

import (
	"fmt"
	"testing"
	"time"

	"tandem/bench/load"
	"tandem/bench/target"
	"tandem/bench/workload"
)

func TestFaultsOnTheTimelineShowTheirOutage(t *testing.T) {
	at := func(n int) time.Duration { return time.Duration(n) * time.Millisecond }
	o := load.Outcome{Tally: load.NewTally(at(250), at(100)), From: at(1000), Events: []load.Event{{At: at(1100), Kind: "kill",
		Text: "kill db-1"}}}
	// One response every 10 ms. Those for the users of cell 1 are failures from 1.1 s to 1.7 s, and there are no
	// responses from 1.2 s to 1.4 s.
	for i := range 200 {
		s := target.Sample{Phase: workload.PhaseRun, Op: workload.Operation{Kind: workload.OpGet}, Intended: at(1000 + 10*i), Sent: at(1000 + 10*i),
			Done: at(1001 + 10*i), Status: 200, Cell: i % 2}
		s.Failed = s.Cell == 1 && i >= 11 && i < 70
		if s.Failed {
			s.Status = 503
		}
		if i < 20 || i >= 40 {
			o.Tally = load.AddSample(o.Tally, s)
		}
	}
	f := faultsOf(o)
	if len(f) != 1 || f[0].At != at(100) || f[0].Outage != at(601) || f[0].Gap < at(200) || f[0].Gap > at(230) ||
		f[0].Failed == 0 {
		t.Errorf("got %+v, want one fault at 100 ms with failures, an outage of 601 ms and a gap of 200 to 230 ms", f)
	}
}

func TestReadBackOmitsChecksNotMade(t *testing.T) {
	for _, c := range []struct {
		back load.ReadBack
		want string
	}{
		{load.ReadBack{}, ""},
		{load.ReadBack{Attempted: true, Present: 7}, "7 users of this run exist"},
		{load.ReadBack{Attempted: true, Present: 7, Counted: true, Count: 9, Walked: true},
			"7 users of this run exist, COUNT is 9, each is listed once"},
		{load.ReadBack{Attempted: true, Present: 7, Unreadable: 2}, "2 users could not be read back; "},
	} {
		if got := describeReadBack(c.back); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.back, got, c.want)
		}
	}
}

func TestNodesTouchedAreTabulated(t *testing.T) {
	if got, want := fmt.Sprint(touchedOf(map[string]map[int]uint64{workload.OpGet: {2: 7}})), "map[get:[0 0 7]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
