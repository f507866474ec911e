package inspect

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/wire"
)

// sighting is a frame on its way, with what is known of its exchange.
type sighting struct {
	At       time.Time
	From, To string // addresses
	Sender   string // as a greeting has it, "" while none was seen
	Receiver string
	Body     []byte // nil for none, where only Missed is told
	Message  wire.Message
	Wrong    error         // what is wrong with the frame
	Kind     string        // its name
	Missed   uint64        // bytes of all directions that have not come by so far, or did not fit
	Took     time.Duration // since what it answers; 0 for what answers nothing that was seen
	Wanted   bool          // by the filter
	Line     string        // that shows it, if it is wanted
}

// tie is what a request and its answer have in common. For frames that a request id connects that is A; for a stream it
// is the shard and the position.
type tie struct {
	from, to string // of the request
	kind     wire.Kind
	a, b     uint64
}

// begun is a request that has not been answered.
type begun struct {
	at     time.Time
	wanted bool
}

// ledger is what has been seen so far.
type ledger struct {
	names map[string]string // by address, from greetings
	open  map[tie]begun
	count int // of the requests that fit the filter, for the sample
}

// mostOpen bounds the ledger: frames without an answer, as those of a broken connection, are forgotten together.
const mostOpen = 1 << 16

// tieOf returns what connects a frame with its answer, or an answer with its question; neither for other frames. An
// append is answered by what stores its last entry.
func tieOf(m *wire.Message, from, to string) (t tie, asks, answers bool) {
	switch m.Kind {
	case wire.Hello, wire.Ping, wire.Get, wire.Write, wire.Count, wire.List:
		return tie{from, to, wire.Get, m.ID, 0}, true, false
	case wire.Error, wire.Welcome, wire.Pong, wire.Outcome, wire.Counts, wire.Page:
		return tie{to, from, wire.Get, m.ID, 0}, false, true
	case wire.Append:
		return tie{from, to, wire.Append, m.Shard, m.LSN + uint64(len(m.Entries)) - 1}, len(m.Entries) > 0, false
	case wire.Stored:
		return tie{to, from, wire.Append, m.Shard, m.LSN}, false, true
	case wire.Ask:
		return tie{from, to, wire.Ask, m.Shard, m.Epoch}, true, false
	case wire.Position:
		return tie{to, from, wire.Ask, m.Shard, m.Epoch}, false, true
	case wire.LeasePing:
		return tie{from, to, wire.LeasePing, uint64(m.At), 0}, true, false
	case wire.LeasePong:
		return tie{to, from, wire.LeasePing, uint64(m.At), 0}, false, true
	}
	return tie{}, false, false
}

// Filter says which frames are shown. An answer is shown where its question is.
type Filter struct {
	Kind    []string `help:"Kinds of frames to show, by name, with their answers (default: all but what comes all the time: pings, leases, Raft's messages, applied, scrub)." placeholder:"KIND"`
	Shard   int64    `help:"Show frames about this shard only (default: any)." default:"-1"`
	ID      string   `name:"id" help:"Show frames about the user of this id only."`
	Sample  int      `help:"Show one in so many exchanges." default:"1"`
	Chatter bool     `help:"Show also what comes all the time."`
}

// checkFilter refuses what would show nothing. Error: ErrSettings.
func checkFilter(f Filter) error {
	names := []string{}
	for _, row := range wire.NewCodec().Layouts() {
		names = append(names, row.Name)
	}
	for _, kind := range f.Kind {
		if !slices.Contains(names, kind) {
			return fmt.Errorf("%w: --kind: expected names among %s; found %q", ErrSettings, strings.Join(names, " "), kind)
		}
	}
	if f.Sample < 1 {
		return fmt.Errorf("%w: --sample: expected at least 1, found %d", ErrSettings, f.Sample)
	}
	return nil
}

// isChatter are the kinds that come all the time.
func isChatter(k wire.Kind) bool {
	return k == wire.Scrub || k == wire.Ping || k == wire.Pong ||
		k == wire.LeasePing || k == wire.LeasePong || k == wire.Raft ||
		k == wire.Applied
}

// fits tells whether a frame by itself is asked for. name is that of its kind.
func fits(f *Filter, m *wire.Message, name string) bool {
	kind := len(f.Kind) == 0 && (f.Chatter || !isChatter(m.Kind))
	for _, k := range f.Kind {
		kind = kind || k == name
	}
	shard := f.Shard < 0 || hasShard(m.Kind) && m.Shard == uint64(f.Shard)
	for _, s := range m.Set {
		shard = shard || s == uint64(f.Shard)
	}
	id := f.ID == "" || m.Record.ID == f.ID
	for i := range m.Records {
		id = id || m.Records[i].ID == f.ID
	}
	for i := range m.Entries {
		id = id || m.Entries[i].ID == f.ID
	}
	return kind && shard && id
}

// hasShard tells the kinds that are about one shard.
func hasShard(k wire.Kind) bool {
	return k == wire.Get || k == wire.Write || k == wire.List || k == wire.Page || k >= wire.Ask && k <= wire.SnapEnd ||
		k >= wire.StoredPiece
}

func newLedger() ledger { return ledger{names: map[string]string{}, open: map[tie]begun{}} }

// annotate notes a frame in the ledger, and completes what is known of it. What is malformed is always shown.
func annotate(l ledger, f *Filter, s sighting) (ledger, sighting) {
	if s.Wrong != nil {
		s.Wanted = true
		return l, s
	}
	m := &s.Message
	t, asks, answers := tieOf(m, s.From, s.To)
	question, known := l.open[t]
	switch s.Wanted = fits(f, m, s.Kind); {
	case answers && known:
		s.Took, s.Wanted = s.At.Sub(question.at), question.wanted || s.Wanted && f.Sample <= 1 && len(f.Kind) > 0
		if !m.More {
			delete(l.open, t)
		}
	case s.Wanted:
		l.count++
		s.Wanted = f.Sample <= 1 || l.count%f.Sample == 1
	}
	if len(l.open) >= mostOpen {
		clear(l.open)
	}
	if asks {
		l.open[t] = begun{s.At, s.Wanted}
	}
	if g := &m.Greeting; g.Name != "" && len(l.names) < mostOpen {
		l.names[s.From] = g.Name
		if g.Role != "node" {
			l.names[s.From] = g.Role + " " + g.Name
		}
	}
	s.Sender, s.Receiver = l.names[s.From], l.names[s.To]
	return l, s
}
