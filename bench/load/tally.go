package load

import (
	"strconv"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"tandem/bench/cluster"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/shard"
)

// The range of the latency histograms, in microseconds.
const (
	MinLatency = 1
	MaxLatency = 600_000_000
)

// MinGap is how long a period without any successful response must last to be recorded in Tally.Gaps.
const MinGap = 10 * time.Millisecond

// The maximum lengths of Tally.Late and Tally.Wrong.
const (
	maxLate  = 1 << 20
	maxWrong = 1000
)

// cellOf returns the cell of an operation's user. Outages are tracked separately for each cell: the users that would
// share a shard in a cluster with default settings, whatever the target's real layout is. Counts, lists and lookups
// have no user, and share cell -1.
func cellOf(op workload.Operation) int {
	if op.Kind == workload.OpCount || op.Kind == workload.OpList || op.Kind == workload.OpLookup {
		return -1
	}

	cell, _ := shard.ShardOf(rig.DefaultLayout, op.User.ID)
	return cell
}

// GroupKey identifies a Group: one kind of operation in one phase.
type GroupKey struct{ Phase, Kind string }

// Group is the statistics of one kind of operation in one phase.
type Group struct {
	Intended         *hdrhistogram.Histogram // latency from the scheduled start
	Service          *hdrhistogram.Histogram // latency from the actual start
	Requests, Failed uint64
	Outcomes         map[string]uint64 // the number of requests by status or failure reason
}

// slot is the statistics of the requests scheduled in one interval of the timeline.
type slot struct {
	Latency    *hdrhistogram.Histogram
	OK, Failed uint64
	Beyond     uint64 // the number of requests that failed or exceeded the latency budget
}

// outage is a period in which no request for the users of one cell (see cellOf) succeeded.
type outage struct {
	From time.Duration // the scheduled start of the first failed request
	Last time.Duration // the time of the last failure
	To   time.Duration // the time of the success that ended the outage; equal to Last until then
}

// Tally is the statistics of a run. Copies share maps and histograms, so only one goroutine may use it at a time.
type Tally struct {
	Width  time.Duration // the length of one time slot
	Budget time.Duration

	// The following fields cover all phases of the run.
	Groups        map[GroupKey]Group
	Wrong         []target.Sample
	LocalFailures map[string]uint64         // failures caused by this machine or the network, by reason
	Touched       map[string]map[int]uint64 // request counts by operation kind, then by number of nodes touched

	// The following fields cover only the run phase, which sends the mix of operations.
	Slots       map[int]slot
	Late        []target.Sample         // the requests that failed or exceeded the latency budget
	Dropped     uint64                  // the number of requests omitted from Late because it was full
	Lag         *hdrhistogram.Histogram // µs by which requests started late, except those counted in Queued
	MaxLag      time.Duration
	Queued      uint64         // the number of requests that waited for a connection
	OpenOutages map[int]outage // ongoing outages, by group of users (see cellOf)
	Outages     []outage       // outages that have ended
	Began       time.Duration  // the scheduled start of the first request
	LastGood    time.Duration  // the time of the last success; equal to Began before the first
	LastDone    time.Duration  // the time of the last success or failure
	Gaps        []Stall        // periods in which no request at all succeeded
}

// NewTally returns an empty tally.
func NewTally(budget, width time.Duration) Tally {
	return Tally{
		Width:         width,
		Budget:        budget,
		Groups:        map[GroupKey]Group{},
		LocalFailures: map[string]uint64{},
		Touched:       map[string]map[int]uint64{},
		Slots:         map[int]slot{},
		Lag:           hdrhistogram.New(MinLatency, MaxLatency, 3),
		OpenOutages:   map[int]outage{},
	}
}

// AddSample returns the tally with a sample added. The old tally t must not be used afterwards.
func AddSample(t Tally, s target.Sample) Tally {
	t = addToTotals(t, s)
	if s.Phase == workload.PhaseRun {
		t = addToTimeline(t, s)
		t = trackOutages(t, s)
	}
	return t
}

// addToTotals updates the statistics that cover all phases.
func addToTotals(t Tally, s target.Sample) Tally {
	key := GroupKey{s.Phase, s.Op.Kind}
	g, ok := t.Groups[key]
	if !ok {
		g.Intended = hdrhistogram.New(MinLatency, MaxLatency, 3)
		g.Service = hdrhistogram.New(MinLatency, MaxLatency, 3)
		g.Outcomes = map[string]uint64{}
	}

	g.Requests++
	_ = g.Intended.RecordValue(histogramValue(s.Done - s.Intended))
	_ = g.Service.RecordValue(histogramValue(s.Done - s.Sent))

	if s.Failed {
		reason := target.WithBlame(s.Blame, s.Err)
		g.Failed++
		g.Outcomes[reason]++
		if s.Blame != cluster.OfTarget {
			t.LocalFailures[reason]++
		}
	} else {
		g.Outcomes["status "+strconv.Itoa(s.Status)]++
	}
	t.Groups[key] = g

	if s.Wrong != "" && len(t.Wrong) < maxWrong {
		t.Wrong = append(t.Wrong, s)
	}

	if s.Touched > 0 {
		if t.Touched[s.Op.Kind] == nil {
			t.Touched[s.Op.Kind] = map[int]uint64{}
		}
		t.Touched[s.Op.Kind][s.Touched]++
	}

	return t
}

// addToTimeline adds a sample to the statistics of its time slot, to t.Late if it failed or exceeded the latency
// budget, and to the figures on how late requests started.
func addToTimeline(t Tally, s target.Sample) Tally {
	index := int(s.Intended / t.Width)
	current, ok := t.Slots[index]
	if !ok {
		current.Latency = hdrhistogram.New(MinLatency, MaxLatency, 2)
	}

	latency := s.Done - s.Intended
	_ = current.Latency.RecordValue(histogramValue(latency))
	if s.Failed {
		current.Failed++
	} else {
		current.OK++
	}

	if s.Failed || latency > t.Budget {
		current.Beyond++
		if len(t.Late) < maxLate {
			t.Late = append(t.Late, s)
		} else {
			t.Dropped++
		}
	}
	t.Slots[index] = current

	if s.Queued {
		t.Queued++
	} else {
		lag := s.Sent - s.Intended
		_ = t.Lag.RecordValue(histogramValue(max(lag, time.Microsecond)))
		t.MaxLag = max(t.MaxLag, lag)
	}

	return t
}

// trackOutages starts, extends or ends the outage of the sample's group of users (its cell). It also records periods in
// which no request at all succeeded.
func trackOutages(t Tally, s target.Sample) Tally {
	open, isOpen := t.OpenOutages[s.Cell]
	switch {
	case s.Failed && !isOpen:
		t.OpenOutages[s.Cell] = outage{From: s.Intended, Last: s.Done, To: s.Done}
	case s.Failed:
		last := max(open.Last, s.Done)
		t.OpenOutages[s.Cell] = outage{From: min(open.From, s.Intended), Last: last, To: last}
	case isOpen && s.Sent >= open.From: // a request sent before the outage does not show that it has ended
		t.Outages = append(t.Outages, outage{From: open.From, Last: open.Last, To: s.Done})
		delete(t.OpenOutages, s.Cell)
	}

	if t.Began == 0 {
		t.Began = s.Intended
		t.LastGood = s.Intended
	}
	t.LastDone = max(t.LastDone, s.Done)

	if !s.Failed && s.Done > t.LastGood {
		if s.Done-t.LastGood > MinGap {
			t.Gaps = append(t.Gaps, Stall{t.LastGood, s.Done})
		}
		t.LastGood = s.Done
	}

	return t
}

// histogramValue converts a latency to microseconds, capped so that recording it cannot fail.
func histogramValue(latency time.Duration) int64 { return min(MaxLatency, latency.Microseconds()) }
