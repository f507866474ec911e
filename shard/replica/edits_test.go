package replica

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"tandem/internal/slow"
	"tandem/shard"
	"tandem/shard/search"
)

// spend returns a write that takes an amount from the attribute credits, if that is at least 5.
func spend(request byte, amount int, stored shard.Record) Event {
	e := asked(request, shard.Change{Op: shard.Update,
		If:    []shard.Term{{Field: `"credits"`, Op: search.Greater | search.Equal, Value: "5", Then: 1}},
		Edits: []shard.Edit{{Op: shard.Increment, Path: `"credits"`, Value: fmt.Sprint(-amount)}}}, stored)

	return e
}

var tenCredits = shard.Record{ID: "a", Email: "É@x", Epoch: 1, LSN: 1, Attributes: `{"credits":10}`}

func TestAnIncrementCountsOnce(t *testing.T) {
	plain := asked(1, shard.Change{Op: shard.Update}, tenCredits)
	_, replies := commit(spend(1, 5, tenCredits), spend(2, 5, tenCredits), spend(3, 5, tenCredits),
		spend(1, 5, tenCredits), spend(1, 6, tenCredits), plain)

	for i, want := range []struct {
		result     shard.Result
		attributes string
	}{
		{shard.Updated, `{"credits":5}`},
		{shard.Updated, `{"credits":0}`},
		{shard.Mismatch, `{"credits":0}`},
		{shard.Updated, `{"credits":5}`}, // a retry, although the filter no longer holds
		{shard.Reused, ""},
		{shard.Reused, ""},
	} {
		if got := replies[i]; got.Result != want.result || got.Record.Attributes != want.attributes {
			t.Errorf("write %d: got %+v, want %+v", i, got, want)
		}
	}
	if _, replies := commit(spend(1, 5, shard.Record{})); replies[0].Result != shard.Missing {
		t.Errorf("without a user: got %+v, want Missing", replies[0])
	}
}

// The gateway's list of private attributes may be stale, so the leader must not rely on its check (rule R88).
func TestAPrivateAttributeIsNeitherTestedNorEdited(t *testing.T) {
	for _, part := range []string{"filter", "edits"} {
		allowed := spend(1, 5, tenCredits)
		if part == "filter" {
			allowed.Change.Edits = nil
		} else {
			allowed.Change.If = nil
		}
		allowed.Change.Fields = shard.NoPrivate

		retry := allowed
		retry.Cluster = &Cluster{Private: []string{"credits"}}
		fresh := retry
		fresh.Change.Request[0]++

		_, replies := commit(allowed, retry, fresh)
		if replies[1].Refusal != shard.Unavailable || replies[2].Result != shard.Forbidden {
			t.Errorf("%s: a retry got %+v, and a new write %+v", part, replies[1], replies[2])
		}
	}
}

func TestAFilterIgnoresCaseAsAQueryDoes(t *testing.T) {
	for name, want := range map[string]shard.Result{"email": shard.Mismatch, "email+ignore-case": shard.Updated} {
		e := spend(1, 5, tenCredits)
		e.Change.If = []shard.Term{{Field: "email", Op: search.Equal, Value: `"é@X"`, Then: 1}}
		e.Cluster = &Cluster{Constraints: shard.Constraints{List: []shard.Constraint{{Field: name, State: shard.Verified}}}}

		if _, replies := commit(e); replies[0].Result != want {
			t.Errorf("under the constraint %s: got %+v, want the result %d", name, replies[0], want)
		}
	}
}

// hammer offers a leader an increment of one user at each interval for 12 s, which outlasts the window. It returns the
// leader, the longest time for which it refused them, and the most text that its window had.
func hammer(t *testing.T, userBytes int, interval time.Duration) (r State, longest time.Duration, mostText int) {
	rng := rand.New(rand.NewPCG(1, 2))
	noise := make([]byte, userBytes)
	for i := range noise {
		noise[i] = byte('a' + rng.IntN(26))
	}
	user := shard.Record{ID: "a", Attributes: `{"credits":1000000000,"noise":"` + string(noise) + `"}`}

	r = replicaAt(0, shard.View{Epoch: 1, Backup: 1}, 0)
	var accepted int64
	for now := int64(1); now < int64(12*time.Second); now += int64(interval) {
		e := spend(0, 1, user)
		e.Now, e.Deadline = now, now
		copy(e.Change.Request[:], fmt.Sprint(now))

		var effects []Effect
		r, effects = drive(r, e, Event{Kind: DiskStored, Now: now, LSN: math.MaxUint64})
		if reply := lastEffect(t, effects, Answer).Reply; reply.Result == shard.Updated {
			user, accepted = reply.Record, now
		}
		longest = max(longest, time.Duration(now-accepted))
		mostText = max(mostText, r.Log.Window.Text)
	}

	return r, longest, mostText
}

func TestABusyUserDoesNotFillTheWindow(t *testing.T) {
	r, longest, _ := hammer(t, 720, time.Second/10_000)
	if longest > 0 {
		t.Errorf("writes were refused for %v", longest)
	}

	// The compressed writes must come back whole, by each way of reading the window.
	w := &r.Log.Window
	done, chunk := findRequest(w, w.Chunks[len(w.Chunks)/2].Writes[0].Request)
	for _, entry := range []shard.Entry{
		entryOf(done, textOf(chunk)),
		recentEntries(w.Chunks, done.LSN-100, done.LSN)[99],
		entriesAfter(w.Chunks, done.LSN-1, done.LSN, 1)[0],
		EntriesOf(CopyChunks(w))[done.LSN-w.Chunks[0].Writes[0].LSN],
	} {
		want := fmt.Sprintf(`{"credits":%d,`, 1000000000+7-done.LSN) // the first write has LSN 8
		if chunk.Packed == nil || entry.Attributes[:len(want)] != want {
			t.Errorf("got %.40s from a chunk of %d packed bytes, want %s", entry.Attributes, len(chunk.Packed), want)
		}
	}

	forgetAfter(w, done.LSN)
	forgetExpired(w, 0, done.LSN-1)
	if want := chunkBytes + cap(chunk.Packed); w.Bytes != want || w.Text != chunk.Size {
		t.Errorf("with one chunk left: got %d bytes and %d of text, want %d and %d", w.Bytes, w.Text, want, chunk.Size)
	}
}

func TestABusyLargeUserIsPacedRatherThanStopped(t *testing.T) {
	slow.Test(t, "it compresses hundreds of megabytes")
	_, longest, mostText := hammer(t, 16_000, time.Second/3000)
	if longest > 2*time.Duration(pacePeriod) || mostText > 5*MaxWindow {
		t.Errorf("writes were refused for %v, and the window had %d MiB of text", longest, mostText>>20)
	}
}

// Rule R128.
func TestARejectedWriteStaysRejected(t *testing.T) {
	few := shard.Record{ID: "a", Epoch: 1, LSN: 1, Attributes: `{"credits":3}`}
	topUp := asked(2, shard.Change{Op: shard.Update, Edits: []shard.Edit{{Op: shard.Increment, Path: `"credits"`, Value: "10"}}}, few)
	create := asked(3, shard.Change{Op: shard.Create}, few)
	remove := asked(4, shard.Change{Op: shard.Delete}, few)
	update := asked(5, shard.Change{Op: shard.Update}, few)

	steps := []struct {
		event Event
		want  shard.Result
	}{
		{spend(1, 5, few), shard.Mismatch}, {topUp, shard.Updated}, {spend(1, 5, few), shard.Mismatch},
		{spend(1, 1, few), shard.Updated}, // a corrected write may keep its key
		{create, shard.Exists}, {remove, shard.Deleted}, {create, shard.Exists},
		{update, shard.Missing}, {asked(6, shard.Change{Op: shard.Create}, few), shard.Created}, {update, shard.Missing},
	}
	var events []Event
	for _, s := range steps {
		events = append(events, s.event)
	}
	r, replies := commit(events...)
	for i, s := range steps {
		if replies[i].Result != s.want {
			t.Errorf("write %d: got %+v, want the result %d", i, replies[i], s.want)
		}
	}

	last := r.Leading.Rejections.all[len(r.Leading.Rejections.all)-1].until
	if forgetRejections(&r.Leading.Rejections, last+1); r.Leading.Rejections.bytes != 0 || r.Leading.Rejections.byRequest != nil {
		t.Errorf("after their time, got %+v, want no rejections", r.Leading.Rejections)
	}
}
