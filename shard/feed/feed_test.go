package feed

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/shard"
)

const ms = int64(time.Millisecond)

func sampleToken() Token {
	t := NewToken([16]byte{1, 2}, 24, Partition{Index: 1, Of: 6})
	t.Progress[0] = Progress{Shard: 1, Phase: Live, Position: shard.Position{Epoch: 7, LSN: 1 << 40}}
	t.Progress[1] = Progress{Shard: 7, Phase: Scanning, Position: shard.Position{Epoch: 1, LSN: 5}, After: "ada"}
	t.Progress[2].Phase = Resetting
	return t
}

// Consumers store tokens, so a later release must read this text.
func TestTokenFormat(t *testing.T) {
	const text = "AQECAAAAAAAAAAAAAAAAAAAYAQY8gICAgIAgCgUDYWRhAAABAHqal-o"
	if got := EncodeToken(sampleToken()); got != text {
		t.Errorf("got %s, want %s", got, text)
	}
	if got, err := DecodeToken(text); err != nil || !reflect.DeepEqual(got, sampleToken()) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestInvalidTokens(t *testing.T) {
	valid := EncodeToken(sampleToken())
	texts := []string{strings.Repeat("A", maxTokenBytes+1), valid + "A"}
	for i := range valid {
		texts = append(texts, valid[:i], valid[:i]+string(valid[i]^1)+valid[i+1:])
	}

	// Tokens with a correct checksum but invalid content.
	for _, change := range []func(*Token){
		func(t *Token) { t.Shards = shard.MaxShards + 1 },
		func(t *Token) { t.Partition = Partition{} },
		func(t *Token) { t.Partition.Index = 6 },
		func(t *Token) { t.Progress = t.Progress[1:] },
		func(t *Token) { t.Progress = append(t.Progress, Progress{}) },
		func(t *Token) { t.Progress[0].Phase = Live + 1 },
		func(t *Token) { t.Progress[1].After = strings.Repeat("a", shard.MaxID+1) },
	} {
		token := sampleToken()
		change(&token)
		texts = append(texts, EncodeToken(token))
	}

	for _, text := range texts {
		if got, err := DecodeToken(text); !errors.Is(err, ErrToken) {
			t.Errorf("%.80s: got %+v, %v; want ErrToken", text, got, err)
		}
	}
}

// driver runs a feed against scripted nodes, in virtual time.
type driver struct {
	state State
	event Event
	reply func(Query) Reply
	page  func(PageQuery) Page
}

// newDriver returns a feed of a cluster with 3 shards per node. Every shard is empty unless reply or page is changed.
func newDriver(nodes int, phase Phase, o Options) *driver {
	layout := shard.Layout{Nodes: nodes, Shards: 3 * nodes}
	token := NewToken([16]byte{}, layout.Shards, Partition{Of: 1})
	d := &driver{reply: func(Query) Reply { return Reply{} }, page: func(PageQuery) Page { return Page{} }}
	for s := range layout.Shards {
		token.Progress[s].Phase = phase
		d.event.Views = append(d.event.Views, shard.InitialView(layout, s))
	}

	o.PageUsers = MaxPageUsers
	d.state = Open(token, o)
	return d
}

// step runs one step, and prepares the next. Each request takes a millisecond.
func (d *driver) step() (fx Effects) {
	d.state, fx = Step(d.state, &d.event)
	d.event = Event{Now: d.event.Now + max(ms, fx.Pause), Views: d.event.Views}
	for _, q := range fx.Queries {
		d.event.Replies = append(d.event.Replies, d.reply(q))
	}
	if fx.Page != nil {
		d.event.Page = d.page(*fx.Page)
	}
	return fx
}

// run steps for at most 10 s. It returns the last effects, and the last checkpoint, if any.
func (d *driver) run() (fx Effects, last *Checkpoint) {
	for fx.End == 0 && d.event.Now < 10_000*ms {
		if fx = d.step(); len(fx.Lines) > 0 {
			last = fx.Lines[len(fx.Lines)-1].Checkpoint
		}
	}
	return fx, last
}

func withState(state shard.ChangesState) Reply { return Reply{Changes: shard.Changes{State: state}} }

func TestRoundsAskACoverInRotation(t *testing.T) {
	for nodes := 3; nodes <= 9; nodes++ {
		d := newDriver(nodes, Live, Options{Follow: true, Turn: nodes})
		firsts := map[int]bool{}

		for range 6 * nodes {
			asked := map[int]bool{}
			for k, q := range d.step().Queries {
				asked[q.Node] = true
				firsts[q.Shard] = firsts[q.Shard] || k == 0
			}
			if len(asked) > nodes/2+1 {
				t.Errorf("a round asked %d of %d nodes", len(asked), nodes)
			}
		}
		for s, wasFirst := range firsts {
			if !wasFirst {
				t.Errorf("%d nodes: shard %d never came first", nodes, s)
			}
		}
	}
}

func TestARoundAsksAStragglerOnlyIfItIsNeeded(t *testing.T) {
	for turn := range 6 {
		d := newDriver(3, Live, Options{Follow: true, Turn: turn})
		isNeeded := turn >= 3
		d.event.Stragglers = 1 << d.event.Views[0].Leader
		d.event.Views[0].InSync = !isNeeded

		var asked uint64
		stragglers := d.event.Stragglers
		for _, q := range d.step().Queries {
			asked |= 1 << q.Node
		}
		if (asked&stragglers != 0) != isNeeded {
			t.Errorf("turn %d: got queries for the nodes %b", turn, asked)
		}
	}
}

func TestAGapNeedsBothReplicas(t *testing.T) {
	const found, expired, down = shard.ChangesFound, shard.ChangesExpired, shard.ChangesUnavailable

	for _, c := range []struct {
		states [2]shard.ChangesState // what the two replicas of shard 0 respond
		want   Ending
		waits  bool
	}{
		{[2]uint8{expired, found}, CaughtUp, false}, {[2]uint8{found, expired}, CaughtUp, false},
		{[2]uint8{expired, expired}, Gap, false}, {[2]uint8{down, down}, Unavailable, true},
		{[2]uint8{expired, down}, Gap, true}, {[2]uint8{down, expired}, Gap, true},
	} {
		d := newDriver(3, Live, Options{})
		d.reply = func(q Query) Reply {
			if q.Shard == 0 {
				return withState(c.states[q.Node])
			}
			return Reply{}
		}
		if fx, _ := d.run(); fx.End != c.want || (d.event.Now >= gapGrace) != c.waits {
			t.Errorf("%v: got ending %d after %d ms, want %d", c.states, fx.End, d.event.Now/ms, c.want)
		}
	}
}

func TestNowNeedsEveryShard(t *testing.T) {
	d := newDriver(3, Waiting, Options{Origin: shard.FromNow, Follow: true})
	d.reply = func(q Query) Reply {
		if q.Shard == 4 {
			return withState(shard.ChangesUnavailable)
		}
		return Reply{}
	}
	if fx, last := d.run(); fx.End != Unavailable || last != nil {
		t.Errorf("got %+v after the checkpoint %+v, want no token", fx, last)
	}
}

func TestAFeedWaitsLongerOnASlowMachine(t *testing.T) {
	f := Open(Token{Progress: []Progress{{}}}, Options{})
	f.tracks[0].unavailable = true

	if end, _ := endingAfter(&f, &Event{Now: giveUpAfter}); end != Unavailable {
		t.Errorf("without slack: got the ending %d", end)
	}
	if end, _ := endingAfter(&f, &Event{Now: giveUpAfter, Slack: ms}); end != 0 {
		t.Errorf("with slack: got the ending %d", end)
	}
}

func TestUnreadablePagesHoldUpNoOtherShard(t *testing.T) {
	d := newDriver(3, Waiting, Options{})
	d.page = func(q PageQuery) Page {
		if q.Shard == 1 || q.Node == 2 {
			return Page{Reason: "disk error"}
		}
		return Page{}
	}

	fx, last := d.run()
	if fx.End != Unavailable || !slices.Equal(last.Copying, []int{1}) || !slices.Equal(last.Unavailable, []int{1}) {
		t.Errorf("got %+v after %+v, want only shard 1 to be missing", fx, last)
	}
}

func TestALongCopyKeepsPositionsMovingAndPagesSmall(t *testing.T) {
	d := newDriver(3, Waiting, Options{})
	user := shard.Record{ID: "a", Name: strings.Repeat("x", shard.MaxText)}
	d.page = func(q PageQuery) Page {
		if q.Limit*shard.MaxText > pageBytes {
			t.Fatalf("got a request for %d large users", q.Limit)
		}
		return Page{Users: slices.Repeat([]shard.Record{user}, q.Limit)}
	}

	for lastRound := int64(0); d.event.Now < 1000*ms; {
		if len(d.step().Queries) == len(d.event.Views) {
			lastRound = d.event.Now
		}
		if d.event.Now-lastRound > 2*roundEvery {
			t.Fatalf("no round since %d ms", lastRound/ms)
		}
	}
}

func TestCheckpointsNameTheCurrentShards(t *testing.T) {
	d := newDriver(3, Live, Options{Follow: true})
	if _, last := d.run(); !last.CaughtUp || last.Current != nil {
		t.Errorf("got %+v, want CaughtUp alone", last)
	}

	d = newDriver(3, Live, Options{Follow: true})
	d.reply = func(q Query) (r Reply) {
		switch q.Shard {
		case 1:
			r.State = shard.ChangesUnavailable
		case 2:
			r.Horizon.LSN = 5 // its writes never fit in the frame
		}
		return r
	}
	var last *Checkpoint
	for last == nil {
		for _, lines := range d.step().Lines {
			last = lines.Checkpoint
		}
	}
	if !slices.Equal(last.Current, []int{0, 3, 4, 5, 6, 7, 8}) {
		t.Errorf("got the current shards %v, want all but 1 and 2", last.Current)
	}
}

func TestABacklogHoldsPagesButNotRounds(t *testing.T) {
	d := newDriver(3, Waiting, Options{})
	d.page = func(q PageQuery) Page { return Page{Users: slices.Repeat([]shard.Record{{ID: "a"}}, q.Limit)} }
	for d.step().Page == nil {
	}

	for lastRound := d.event.Now; d.event.Now < 1000*ms; {
		d.event.Backlog = true
		fx := d.step()
		if fx.Queries != nil {
			lastRound = d.event.Now
		}
		if fx.Page != nil || d.event.Now-lastRound > 2*maxPause {
			t.Fatalf("at %d ms: got %+v, and the last round at %d ms", d.event.Now/ms, fx, lastRound/ms)
		}
	}

	for d.step().Page == nil {
		if d.event.Now > 2000*ms {
			t.Fatal("the copy did not continue after the backlog")
		}
	}
}

func TestReservationsAdvanceTheTokenUnseen(t *testing.T) {
	const mark = shard.ReservationMark

	for _, ids := range [][]string{{mark, mark, mark}, {mark, "ada", mark, mark, "bob", mark}, {mark, mark, "ada"}} {
		var log []shard.Entry
		for i, id := range ids {
			log = append(log, shard.Entry{Epoch: 1, LSN: uint64(i + 1), ID: id})
		}
		end := shard.Position{Epoch: 1, LSN: uint64(len(log))}

		d := newDriver(3, Live, Options{})
		d.reply = func(q Query) (r Reply) {
			if q.Shard == 0 { // two entries fill a response
				r.From, r.Horizon, r.Entries = q.After, end, log[q.After.LSN:min(q.After.LSN+2, end.LSN)]
			}
			return r
		}

		var fx Effects
		var last *Checkpoint
		var delivered []shard.Entry
		for fx.End == 0 && d.event.Now < 1000*ms {
			fx = d.step()
			for _, lines := range fx.Lines {
				delivered, last = append(delivered, lines.Writes...), lines.Checkpoint
			}
		}

		if fx.End != CaughtUp || last == nil || !last.CaughtUp {
			t.Fatalf("%q: got the ending %d after %+v, want to catch up", ids, fx.End, last)
		}
		if got := last.Token.Progress[0].Position; got != end {
			t.Errorf("%q: the token has shard 0 at %+v, want %+v", ids, got, end)
		}
		if want := slices.DeleteFunc(log, isReservation); len(delivered)+len(want) > 0 && !reflect.DeepEqual(delivered, want) {
			t.Errorf("%q: got the writes %+v", ids, delivered)
		}
	}
}

// A page has left out a user whose write, at LSN 7, follows the position. The feed then resumes from its token.
func TestACopyHasAGapIfAWriteBehindItsPageIsLost(t *testing.T) {
	writes := func(epochs ...uint64) (entries []shard.Entry) {
		for i, epoch := range epochs {
			entries = append(entries, shard.Entry{ID: "ada", Epoch: epoch, LSN: uint64(6 + i)})
		}
		return entries
	}
	for name, c := range map[string]struct {
		log  []shard.Entry // after LSN 5
		want Ending
	}{
		"nothing is lost":                 {writes(1, 1), CaughtUp},
		"another leader has taken over":   {writes(1, 1, 2), CaughtUp},
		"the log ends before the write":   {writes(1), Gap},
		"another write has taken its LSN": {writes(1, 2, 2), Gap},
	} {
		for _, users := range []int{1, firstPageUsers} { // the last page, or one that is followed by another
			start := shard.Position{Epoch: 1, LSN: 5}
			d := newDriver(3, Live, Options{})
			d.state.token.Progress[0] = Progress{Phase: Scanning, Position: start}
			d.reply = func(q Query) Reply { return Reply{Changes: shard.Changes{From: q.After, Horizon: q.After}} }
			d.page = func(PageQuery) Page {
				skipped := shard.Record{ID: "ada", Epoch: 1, LSN: 7}
				return Page{Users: slices.Repeat([]shard.Record{skipped}, users), Reflects: shard.Position{Epoch: 1, LSN: 7}}
			}
			for d.step().Page == nil {
			}
			lines := d.step().Lines
			token, err := DecodeToken(EncodeToken(lines[len(lines)-1].Checkpoint.Token))
			if err != nil {
				t.Fatal(err)
			}

			end := c.log[len(c.log)-1]
			horizon := shard.Position{Epoch: end.Epoch, LSN: end.LSN}
			d.state = Open(token, Options{PageUsers: MaxPageUsers})
			d.event = Event{Now: d.event.Now, Views: d.event.Views}
			d.page = func(PageQuery) Page { return Page{Reflects: horizon} }
			d.reply = func(q Query) Reply {
				if q.Shard > 0 {
					return Reply{}
				}
				next := c.log[q.After.LSN-start.LSN:] // one write at a time, so that pages come in between
				return Reply{Changes: shard.Changes{From: q.After, Horizon: horizon, Entries: next[:min(1, len(next))]}}
			}
			d.state.roundsBehind = maxRoundsBehind - 1
			if fx, _ := d.run(); fx.End != c.want {
				t.Errorf("%s, after a page of %d: got the ending %d (%s), want %d", name, users, fx.End, fx.Reason, c.want)
			}
		}
	}
}
