package replicas

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire"
)

// sealedIn is the epoch in which the tests fetch the suffix.
const sealedIn = 9

// newWitness returns a node that stores the entries as the suffix of shard 0, and whose view has the given epoch.
func newWitness(t *testing.T, epoch uint64, entries []shard.Entry) (*bus.Wiring, shard.Suffix) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 2, 0)
	part, suffix := nodetest.SuffixPart(w.DB, 0, entries...)
	nodetest.Store(t, w, nodetest.BeginWAL(t, w), part)

	loop := bus.NewReplicaLoop()
	w.Loops = []*bus.ReplicaLoop{loop}
	w.ByShard = w.Loops

	go func() {
		for {
			select {
			case reply := <-loop.Inspect:
				reply <- []bus.ReplicaInfo{{State: replica.State{Self: 2, View: shard.View{Epoch: epoch},
					Backing: replica.Backing{Incoming: replica.Incoming{End: &replica.Event{}}}}}} // for readBack
			case work := <-w.RocksDB:
				work.Done <- nil
			case <-t.Context().Done():
				return
			}
		}
	}()

	return w, suffix
}

// fetch requests the entries of a suffix that follow the LSN after. It returns the response as the backup decodes it,
// or nil if there is none. If the suffix was reported as lost, lost is the reason.
func fetch(t *testing.T, w *bus.Wiring, sealed shard.Suffix, after uint64) (m *wire.Message, lost string) {
	t.Helper()
	conn := &bus.Conn{Out: make(chan bus.Responses, 1)}
	SendSuffix(&w.Node, &w.Replicas, Wire(w), 0, replica.Effect{Caller: conn, Epoch: sealedIn, LSN: after, Suffix: &sealed})

	if len(conn.Out) > 0 {
		m = &wire.Message{}
		body := wire.NewCodec().AppendFrame(nil, (<-conn.Out).Message)[wire.HeadSize:]
		if err := wire.NewCodec().Decode(m, body); err != nil || len(body) > wire.MaxFrame {
			t.Fatalf("a frame of %d bytes: %v", len(body), err)
		}
		if m.Clock < shard.ClockOrigin {
			t.Errorf("got the clock %d, want a reading of the cluster's", m.Clock)
		}
	}
	if in := w.Loops[0].In; len(in) > 0 {
		if e := (<-in)[0]; e.Kind == replica.DataDamaged {
			lost = e.Reason
		}
	}

	return m, lost
}

// With the largest users, a frame reaches its limit on bytes. With the smallest, it reaches its limit on entries.
func TestSuffixIsFetchedInValidFrames(t *testing.T) {
	for text, count := range map[int]uint64{0: 9000, 8 << 10: 200, shard.MaxText: 100} {
		want := nodetest.Log(0, 11, 10+count, 4)
		for i := range want {
			want[i].Name, want[i].Email = strings.Repeat("n", text), ""
		}
		w, suffix := newWitness(t, sealedIn, want)

		var got []shard.Entry
		frames := 0
		for ; len(got) < len(want); frames++ {
			m, lost := fetch(t, w, suffix, suffix.Base+uint64(len(got)))
			if m == nil || len(m.Entries) == 0 || m.LSN != suffix.End {
				t.Fatalf("users of %d bytes: no entries after %d; lost: %q", text, len(got), lost)
			}
			got = append(got, m.Entries...)
		}
		if !slices.Equal(got, want) || frames < 3 {
			t.Errorf("users of %d bytes: got %d entries in %d frames, want the %d in several", text, len(got), frames, count)
		}

		for _, after := range []uint64{suffix.Base - 1, suffix.End, suffix.End + 1} {
			if m, _ := fetch(t, w, suffix, after); m == nil || len(m.Entries) > 0 || m.Base != suffix.Base {
				t.Errorf("after LSN %d: got %+v, want only the description", after, m)
			}
		}
	}
}

func TestDamagedSuffixIsReportedAndNotSent(t *testing.T) {
	for _, c := range []struct{ key, value, want string }{
		{nodetest.SuffixKey(13), "", "LSN 13"},
		{nodetest.SuffixKey(13), "\xc0", "LSN 13"},
		{nodetest.SuffixKey(15), "", "LSN 15"},
		{store.SuffixKey, "", "no description"},
		{store.SuffixKey, "\x01", "decoding its description"},
	} {
		w, suffix := newWitness(t, sealedIn, nodetest.Log(0, 11, 15, 4))
		nodetest.Overwrite(t, w.DB, 0, c.key, c.value)

		if m, lost := fetch(t, w, suffix, 10); m != nil || !strings.Contains(lost, c.want) {
			t.Errorf("%q = %q: got the response %+v and the report %q, want only %q", c.key, c.value, m, lost, c.want)
		}
	}
}

// A suffix that is missing from the disk is reported as lost, unless a later view explains why it is gone.
func TestVanishedSuffixIsLostWithinItsEpoch(t *testing.T) {
	for _, epoch := range []uint64{sealedIn, sealedIn + 1} {
		w, suffix := newWitness(t, epoch, nodetest.Log(0, 11, 11, 4))
		nodetest.Overwrite(t, w.DB, 0, store.SuffixKey, "")
		nodetest.Overwrite(t, w.DB, 0, nodetest.SuffixKey(11), "")

		if m, lost := fetch(t, w, suffix, 10); m != nil || (lost != "") != (epoch == sealedIn) {
			t.Errorf("in epoch %d: got the response %+v and the report %q", epoch, m, lost)
		}
	}
}

// Together the suffixes exceed --witness-mb, and shard 0's is the largest. Shard 2's is too old. Shard 3's has already
// been given up. The dates of the writes, which come from wrong clocks, make no difference.
func TestLongAndOldSuffixesAreEnded(t *testing.T) {
	w := nodetest.Unopened(2)
	w.Config.WitnessMB = 1
	w.Config.PurgeWithin = time.Hour
	view := shard.View{Epoch: 5, Backup: 1, Witness: shard.Witness{Node: 2, Named: 4}}
	w.Cluster.State.Store(&views.State{Views: slices.Repeat([]shard.View{view}, 5)})

	loop := bus.NewReplicaLoop()
	w.Loops = []*bus.ReplicaLoop{loop}
	w.ByShard = slices.Repeat(w.Loops, w.Layout.Shards)

	w.Ages.Store(&shard.Ages{Run: int64(31 * time.Minute), Since: map[string]int64{
		shard.SuffixName(1, shard.Suffix{}): int64(6 * time.Minute), shard.SuffixName(2, shard.Suffix{}): 0}})

	ago := func(d time.Duration) int64 { return time.Now().Add(-d).UnixMilli() }
	var infos []bus.ReplicaInfo
	for s, keeping := range []*replica.Keeping{
		{Suffix: shard.Suffix{Bytes: 700 << 10, Wall: ago(0)}},
		{Suffix: shard.Suffix{Bytes: 600 << 10, Wall: ago(13 * time.Hour)}},
		{Suffix: shard.Suffix{Bytes: 100, Wall: ago(-13 * time.Hour)}},
		{Suffix: shard.Suffix{Bytes: 500 << 10}, Full: true},
		nil,
	} {
		infos = append(infos, bus.ReplicaInfo{State: replica.State{Shard: s, View: view, Keeping: keeping}})
	}

	go RunSuffixLimits(&w.Node, &w.Replicas, WireLimits(w))
	<-loop.Inspect <- infos
	<-loop.Inspect // the next check begins, and gets no response

	var ended []int
	for len(loop.In) > 0 {
		if e := (<-loop.In)[0]; e.Kind == replica.SuffixFull && e.Epoch == view.Epoch {
			ended = append(ended, e.Shard)
		}
	}
	if !slices.Equal(ended, []int{2, 0}) {
		t.Errorf("ended the suffixes of the shards %v, want 2 and 0", ended)
	}
	if pressed := *w.Pressed.Load(); !slices.Equal(pressed, []int{0, 1, 2}) {
		t.Errorf("got the pressed shards %v, want also shard 1, which is halfway", pressed)
	}
}

// Shard 0's suffix is in use, and shard 1's has only just become unused. Those of shards 2 and 3 are both due for
// deletion.
func TestOneUnusedSuffixIsDroppedAtATime(t *testing.T) {
	w := nodetest.Unopened(2)
	w.Cluster.State.Store(&views.State{Views: []shard.View{{Epoch: 5, Backup: 1, InSync: true}}})

	loop := bus.NewReplicaLoop()
	w.Loops = []*bus.ReplicaLoop{loop}
	w.ByShard = slices.Repeat(w.Loops, w.Layout.Shards)

	var infos []bus.ReplicaInfo
	for s, ended := range []int64{0, host.Clock() + 100*shard.UnusedSuffixFor, 1, 1} {
		infos = append(infos, bus.ReplicaInfo{State: replica.State{Shard: s, Keeping: &replica.Keeping{EndedAt: ended}}})
	}

	go RunSuffixCleanup(&w.Node, &w.Replicas)
	<-loop.Inspect <- infos
	<-loop.Inspect // the next check begins, and gets no response

	if e := (<-loop.In)[0]; e.Kind != replica.SuffixDropDue || e.Shard != 2 || len(loop.In) > 0 {
		t.Errorf("got the event %d for shard %d and %d more, want only SuffixDropDue for shard 2", e.Kind, e.Shard, len(loop.In))
	}
}
