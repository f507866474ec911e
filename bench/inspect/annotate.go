package inspect

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/shard"
	"tandem/wire"
)

// observation is a captured frame and what is known about it.
type observation struct {
	At        time.Time
	From, To  string // addresses
	Sender    string // the sender's name from its handshake; "" if the handshake was not captured
	Receiver  string // the receiver's name from its handshake; "" if the handshake was not captured
	Body      []byte // the frame without its header; nil in the final observation, which only reports Missed
	Message   wire.Message
	DecodeErr error
	Kind      string        // the name of the frame's kind
	Missed    uint64        // bytes so far, on all connections, that were not captured or not part of a frame
	Latency   time.Duration // time since the request; 0 unless this is a response to a captured request
	Selected  bool          // the frame passed the filter, and is to be printed
	Line      string        // the line to print; set only if Selected
}

// exchangeKey matches a response with its request: both have the same key.
type exchangeKey struct {
	from, to string    // the addresses of the request's sender and receiver
	kind     wire.Kind // the kind of the request, or byRequestID
	a, b     uint64    // identifying numbers, such as a request id, or a shard and an LSN; see exchangeOf
}

// byRequestID is the exchangeKey.kind of every request and response that are matched by their request id.
const byRequestID = wire.Get

// exchangeOf returns the key that matches a request with its response. For a frame that is neither, both booleans are
// false. The response to an Append frame is the Stored frame that acknowledges the last entry in the Append.
func exchangeOf(m *wire.Message, from, to string) (key exchangeKey, isRequest, isResponse bool) {
	switch m.Kind {
	case wire.Hello, wire.Ping, wire.Get, wire.Write, wire.Count, wire.List, wire.Changes, wire.CountBy, wire.ListBy,
		wire.Search, wire.Erasures:
		return exchangeKey{from, to, byRequestID, m.ID, 0}, true, false
	case wire.Error, wire.Welcome, wire.Pong, wire.Outcome, wire.Counts, wire.Page, wire.Events, wire.Matches, wire.Hits:
		return exchangeKey{to, from, byRequestID, m.ID, 0}, false, true

	case wire.Append:
		lastLSN := m.LSN + uint64(len(m.Entries)) - 1
		return exchangeKey{from, to, wire.Append, m.Shard, lastLSN}, len(m.Entries) > 0, false
	case wire.Stored, wire.Copied:
		return exchangeKey{to, from, wire.Append, m.Shard, m.LSN}, false, true

	case wire.Ask:
		return exchangeKey{from, to, wire.Ask, m.Shard, m.Epoch}, true, false
	case wire.Position, wire.CopyEnd:
		return exchangeKey{to, from, wire.Ask, m.Shard, m.Epoch}, false, true

	case wire.LeasePing:
		return exchangeKey{from, to, wire.LeasePing, uint64(m.At), 0}, true, false
	case wire.LeasePong:
		return exchangeKey{to, from, wire.LeasePing, uint64(m.At), 0}, false, true
	}
	return exchangeKey{}, false, false
}

// hasSequel reports whether another frame of the same response follows. In Hits, More asks for another request instead.
func hasSequel(m *wire.Message) bool { return m.More && m.Kind != wire.Hits }

// pendingRequest is a request whose response has not been seen yet.
type pendingRequest struct {
	at       time.Time
	selected bool
}

// tracker remembers what is needed to annotate later frames.
type tracker struct {
	names   map[string]string // process names by address, from handshakes
	pending map[exchangeKey]pendingRequest
	matched int // number of frames that matched the filter, for sampling
}

// maxTracked is the maximum number of entries in each of the tracker's maps. Some requests never get a response, for
// example on a broken connection, so all pending requests are forgotten when their number reaches maxTracked.
const maxTracked = 1 << 16

func newTracker() tracker {
	return tracker{names: map[string]string{}, pending: map[exchangeKey]pendingRequest{}}
}

// annotate records a frame in the tracker and fills in its Latency, Selected, Sender and Receiver. A malformed frame is
// always selected.
func annotate(t tracker, f *Filter, o observation) (tracker, observation) {
	if o.DecodeErr != nil {
		o.Selected = true
		return t, o
	}

	m := &o.Message
	key, isRequest, isResponse := exchangeOf(m, o.From, o.To)
	request, isPending := t.pending[key]
	matched := matches(f, m, o.Kind)

	switch {
	case isResponse && isPending:
		// Print a response if its request was printed, or if --kind names the response's kind and --sample is off.
		o.Latency = o.At.Sub(request.at)
		o.Selected = request.selected || matched && f.Sample <= 1 && len(f.Kind) > 0
		if !hasSequel(m) {
			delete(t.pending, key)
		}
	case matched:
		t.matched++
		o.Selected = f.Sample <= 1 || t.matched%f.Sample == 1
	}

	if len(t.pending) >= maxTracked {
		clear(t.pending)
	}
	if isRequest {
		t.pending[key] = pendingRequest{o.At, o.Selected}
	}

	if g := &m.Greeting; g.Name != "" && len(t.names) < maxTracked {
		t.names[o.From] = g.Name
		if g.Role != "node" {
			t.names[o.From] = g.Role + " " + g.Name
		}
	}
	o.Sender = t.names[o.From]
	o.Receiver = t.names[o.To]
	return t, o
}

// Filter selects the frames to print. A response is printed if its request was printed.
type Filter struct {
	Kind    []string `help:"Print only these frame kinds and their responses (default: all except background traffic; see --chatter)." placeholder:"KIND"`
	Shard   int64    `help:"Print only frames for this shard (default: any)." default:"-1"`
	ID      string   `name:"id" help:"Print only frames for the user with this id."`
	Sample  int      `help:"Print one in this many requests, with its response." default:"1"`
	Chatter bool     `help:"Also print background traffic: pings, leases, Raft messages, and the frame kinds applied and scrub."`
}

// validateFilter rejects unknown kinds and a sample rate below 1. Errors wrap ErrSettings.
func validateFilter(f Filter) error {
	var names []string
	for _, row := range wire.NewCodec().Layouts() {
		names = append(names, row.Name)
	}

	for _, kind := range f.Kind {
		if !slices.Contains(names, kind) {
			return fmt.Errorf("%w: --kind: expected one of %s; found %q", ErrSettings, strings.Join(names, " "), kind)
		}
	}
	if f.Sample < 1 {
		return fmt.Errorf("%w: --sample: expected at least 1, found %d", ErrSettings, f.Sample)
	}
	return nil
}

// matches reports whether a frame passes the filters on kind, shard and user id. It does not consider --sample, or
// whether a response's request was printed.
func matches(f *Filter, m *wire.Message, kindName string) bool {
	kindOK := slices.Contains(f.Kind, kindName) || len(f.Kind) == 0 && (f.Chatter || !isBackground(m.Kind))

	shardOK := f.Shard < 0 || hasShard(m.Kind) && m.Shard == uint64(f.Shard) || slices.Contains(m.Set, uint64(f.Shard))

	idOK := f.ID == "" || m.Record.ID == f.ID ||
		slices.ContainsFunc(m.Records, func(r shard.Record) bool { return r.ID == f.ID }) ||
		slices.ContainsFunc(m.Entries, func(e shard.Entry) bool { return e.ID == f.ID })

	return kindOK && shardOK && idOK
}

// isBackground reports whether even an idle cluster constantly sends frames of this kind.
func isBackground(k wire.Kind) bool {
	switch k {
	case wire.Ping, wire.Pong, wire.LeasePing, wire.LeasePong, wire.Raft, wire.Applied, wire.Scrub:
		return true
	}
	return false
}

// hasShard reports whether frames of this kind have a shard field.
func hasShard(k wire.Kind) bool {
	isReplication := k >= wire.Ask && k <= wire.SnapEnd || k >= wire.StoredPiece
	return isReplication || k == wire.Get || k == wire.Write || k == wire.List || k == wire.ListBy || k == wire.Page
}
