package load

import (
	"bytes"
	"errors"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/vmihailenco/msgpack/v5"

	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/shard"
)

// DefaultLayout are how the users are parted when it is judged how long a part of them was not answered: as a cluster
// with the settings of the defaults has its shards. Operations about no single user are a cell of their own.
var DefaultLayout = shard.Layout{Nodes: 3, Shards: 24}

// cellOf returns the cell of an operation.
func cellOf(op workload.Operation) int {
	if op.Kind == workload.OpCount || op.Kind == workload.OpList {
		return -1
	}
	cell, _ := shard.ShardOf(DefaultLayout, op.User.ID)
	return cell
}

// Outcome is all that a run has seen.
type Outcome struct {
	Replication *Replication // during the mix; nil if the target does not report it

	Died            error // a process of bench's own cluster that nobody has ended
	Tally           Tally
	Samples         []target.Sample // empty if no histories are kept
	Stalls          []Stall
	DiskStalls      []Stall // in which the disk stood still, as far as it was probed
	Events          []Event
	From            time.Duration      // when the run phase began
	Seconds         map[string]float64 // phase → how long it took
	Base            uint64             // users that were there before
	ConnectionLimit string             // why there were fewer connections than usual
	Suspended       time.Duration      // for which this machine was suspended
	Shortages       []string           // what else it lacked
	Missing         int                // users of the load that could not be created in time
	ReadBack        ReadBack
	Err             error
}

// Progress is the state of a run for its progress.
type Progress struct {
	Phase        string
	At           time.Duration
	Total        uint64 // requests so far in this phase
	Rate         float64
	P50, P99     time.Duration
	Max          time.Duration
	Late, Failed uint64
	Stall        time.Duration
	Event        string
}

// inbox is what a collector listens to.
type inbox struct {
	Samples chan target.Sample
	Stalls  chan Stall
	Syncs   chan Stall
	Events  chan Event
}

// showEvery is the time between two looks at a run.
const showEvery = time.Second

// pileSize is how many samples lie together until they are packed.
const pileSize = 1 << 10

// pack makes bytes of samples. As they are they would be hundreds of MiB of pointers at the end of a long run, which
// the garbage collector follows each time: for that long it takes the processors from what is measured.
func pack(samples []target.Sample) ([]byte, error) {
	var b bytes.Buffer
	encoder := msgpack.NewEncoder(&b)
	encoder.UseArrayEncodedStructs(true)
	encoder.UseCompactInts(true)
	err := encoder.Encode(samples)
	return b.Bytes(), err
}

// unpack makes samples of all that was packed, in their order, and of rest.
func unpack(packed [][]byte, rest []target.Sample) ([]target.Sample, error) {
	all := make([]target.Sample, 0, len(packed)*pileSize+len(rest))
	for _, b := range packed {
		var some []target.Sample
		if err := msgpack.Unmarshal(b, &some); err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return append(all, rest...), nil
}

// collect counts what comes until the samples end, shows how it stands every second, and sends what it has. It keeps
// the samples themselves only if histories are kept.
func collect(r jobRun, show chan<- Progress) {
	in, o := r.in, Outcome{Tally: NewTally(r.job.Budget, r.job.Width), Seconds: map[string]float64{}}
	look := time.NewTicker(showEvery)
	defer look.Stop()
	recent, now := hdrhistogram.New(MinLatency, MaxLatency, 2), Progress{}
	packed, pile := [][]byte{}, make([]target.Sample, 0, pileSize)
	for {
		select {
		case s, more := <-in.Samples:
			if !more {
				close(show)
				var err error
				o.Samples, err = unpack(packed, pile)
				o.Err = errors.Join(o.Err, err)
				r.counted <- o
				return
			}
			if s.Phase != now.Phase {
				now = Progress{Phase: s.Phase, Event: now.Event}
			}
			o.Tally = AddSample(o.Tally, s)
			if r.job.Check {
				pile = append(pile, s)
			}
			if len(pile) == pileSize {
				b, err := pack(pile)
				o.Err, packed, pile = errors.Join(o.Err, err), append(packed, b), pile[:0]
			}
			_ = recent.RecordValue(min(MaxLatency, (s.Done - s.Intended).Microseconds())) // within the range
			now.Total++
			if s.Failed {
				now.Failed++
			}
			if s.Failed || s.Done-s.Intended > r.job.Budget {
				now.Late++
			}
		case e := <-in.Events:
			o.Events = append(o.Events, e)
			now.Event = strings.TrimPrefix(now.Event+"; "+e.Text, "; ")
		case l := <-in.Stalls:
			o.Stalls = append(o.Stalls, l)
			now.Stall = max(now.Stall, l.To-l.From)
		case l := <-in.Syncs:
			o.DiskStalls = append(o.DiskStalls, l)
		case <-look.C:
			now.At, now.Rate = time.Since(r.begin), float64(recent.TotalCount())/showEvery.Seconds()
			now.P50, now.P99, now.Max = Microseconds(recent.ValueAtQuantile(50)),
				Microseconds(recent.ValueAtQuantile(99)), Microseconds(recent.Max())
			recent.Reset()
			select {
			case show <- now:
			default: // a terminal that is slow
			}
			now.Event = ""
		}
	}
}
