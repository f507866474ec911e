package replicas

import (
	"bytes"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/shard/replica"
	"tandem/wire"
)

// slowAfter returns a fixed --slow-request.
func slowAfter(threshold time.Duration) bus.LatestInt[time.Duration] {
	var setting atomic.Int64
	setting.Store(int64(threshold))
	return bus.ReadOnlyInt[time.Duration](&setting)
}

// A write that was stored late is logged once, with the time that the backup and the disk took.
func TestSlowWritesAreLogged(t *testing.T) {
	log := bytes.Buffer{}
	logger := slog.New(slog.NewTextHandler(&log, nil))
	slow := slowAfter(100 * time.Millisecond)
	r := &Replica{timings: &writeTimings{}}
	const ms = int64(time.Millisecond)
	recordTimings(logger, slow, r, &replica.Event{Kind: replica.WriteAsked}, 5000*ms)
	r.state.Leading.Sequenced = 1
	r.state.Leading.Pending = []replica.Pending{{Entry: &shard.Entry{LSN: 1, Request: shard.RequestID{1}}}}
	recordTimings(logger, slow, r, &replica.Event{Kind: replica.PeerStored, LSN: 1}, 5090*ms)
	recordTimings(logger, slow, r, &replica.Event{Kind: replica.DiskStored, LSN: 1}, 5099*ms)
	if log.Len() > 0 {
		t.Errorf("a write of 99 ms is logged: %s", &log)
	}
	for range 2 {
		recordTimings(logger, slow, r, &replica.Event{Kind: replica.DiskStored, LSN: 1}, 5120*ms)
	}
	text := log.String()
	if strings.Count(text, "\n") != 1 || !strings.Contains(text, "write=01000000-0000") ||
		!strings.Contains(text, "took=120ms backup=90ms disk=30ms") {
		t.Errorf("got log %s, want one line with took=120ms backup=90ms disk=30ms", text)
	}
}

// A slow response reports the time of each stage. Timings left over from another write are ignored.
func TestSlowResponsesCarryTimings(t *testing.T) {
	const ms = int64(time.Millisecond)
	logger := slog.New(slog.DiscardHandler)
	slow := slowAfter(time.Hour)
	r := &Replica{timings: &writeTimings{}}
	r.timings.replicatedAt[2] = 1 // left over from an earlier write
	recordTimings(logger, slow, r, &replica.Event{Kind: replica.WriteAsked, Lookup: replica.Lookup{Began: 1010 * ms}}, 1015*ms)
	r.state.Leading.Sequenced = 1
	r.state.Leading.Pending = make([]replica.Pending, replica.MaxPending)
	recordTimings(logger, slow, r, &replica.Event{Kind: replica.WriteAsked}, 1017*ms) // rejected: too many are pending
	r.state.Leading.Pending = r.state.Leading.Pending[:1]
	recordTimings(logger, slow, r, &replica.Event{Kind: replica.PeerStored, LSN: 1}, 1040*ms)
	stored, read := &replica.Event{Kind: replica.DiskStored, Now: 1100 * ms},
		&replica.Event{Kind: replica.GetAsked, Now: 1100 * ms, Lookup: replica.Lookup{Began: 1020 * ms}}
	for what, c := range map[string]struct {
		result shard.Result
		lsn    uint64
		event  *replica.Event
		want   [4]uint64
	}{
		"a write, whose user was read from a file": {shard.Created, 1, stored, [4]uint64{10000, 5000, 25000, 60000}},
		"a write without timings":                  {shard.Updated, 2, stored, [4]uint64{0, 0, 0, 100000}},
		"a get from a file":                        {shard.Found, 1, read, [4]uint64{20000, 80000, 0, 0}},
		"a rejection that waited for a write":      {shard.Exists, 1, stored, [4]uint64{100000, 0, 0, 0}},
	} {
		if got := responseTimes(r, c.result, c.lsn, c.event, 1000*ms); [4]uint64(got) != c.want {
			t.Errorf("%s: got %v, want %v", what, got, c.want)
		}
	}
}

func TestLateResponseSlowsBulkWork(t *testing.T) {
	codec := wire.NewCodec()
	for took, want := range map[int64]int{admit.Waited - 1: 0, admit.Waited: 1} {
		l := &loop{node: &nodetest.Unopened(0).Node, box: outbox{scratch: &wire.Message{}}}
		waited := make(chan struct{}, 1)
		answer := &replica.Effect{Kind: replica.Answer, Caller: &bus.Caller{Conn: &bus.Conn{Codec: codec}}}
		sendAnswer(l, &Replica{codec: codec}, answer, &replica.Event{Now: took})
		flushOutbox(&Wiring{Waited: waited}, &outbox{waited: l.box.waited})
		if len(waited) != want {
			t.Errorf("after %d ns: got %d reports, want %d", took, len(waited), want)
		}
	}
}
