package fake

import (
	"cmp"
	"slices"
	"sort"
	"strconv"
	"sync"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/wire"
)

// Store holds the data that all fake nodes of a cluster share.
type Store struct {
	Mutex   sync.Mutex
	Layout  shard.Layout
	Views   []shard.View // by shard: the views that the nodes act on, whatever views they send to the gateway
	Slots   []shard.Slot // the nodes that Views refers to; if nil, node i is db-i
	Users   map[string]wire.Record
	done    map[wire.RequestID]*wire.Message // the response to each write so far, so that a retry gets the same one
	Last    uint64                           // the log sequence number (LSN) of the last write
	MaxPage int                              // the most records in one frame of a list response
	Pause   time.Duration                    // the delay before each frame of a list response
	Order   map[int][]wire.Record            // cache for Ordered, by shard; set it to nil after changing Users
	Logs    map[int][]wire.Entry             // by shard: the writes that the change feed can read
	Trimmed map[int]uint64                   // by shard: the writes up to this LSN have been discarded from Logs
	Indexes shard.IndexSet

	// Inactive makes the cluster one that has not activated capability.Attributes: it rejects attributes and the operation
	// replace, and records no times.
	Inactive bool

	constraints  shard.Constraints
	reservations map[string]wire.Record
	floors       map[string]uint64 // by user and reservation: the LSN up to which tokens are void
}

// NewStore returns an empty store with the views of a new cluster.
func NewStore(layout shard.Layout) *Store {
	s := &Store{Layout: layout, Users: map[string]wire.Record{}, done: map[wire.RequestID]*wire.Message{},
		MaxPage: 1000, Logs: map[int][]wire.Entry{}, Trimmed: map[int]uint64{},
		reservations: map[string]wire.Record{}, floors: map[string]uint64{}}
	for i := range layout.Shards {
		s.Views = append(s.Views, shard.InitialView(layout, i))
	}
	return s
}

// Greeting returns the handshake of a node in the cluster db-0, db-1, db-2.
func Greeting(name string) wire.Greeting {
	return wire.Greeting{Least: wire.Least, Most: wire.Most, Cluster: "tandem", Role: "node", Name: name,
		Incarnation: [16]byte{1}, Ring: shard.RingHash([]string{"db-0", "db-1", "db-2"}), Shards: 24,
		Lease: int64(100 * time.Millisecond), Grace: int64(120 * time.Millisecond), Store: 1}
}

// Respond returns the named node's response to a message.
func (s *Store) Respond(name string, m *wire.Message) *wire.Message {
	s.Mutex.Lock()
	defer s.Mutex.Unlock()

	if rejection := s.checkRole(name, m); rejection != nil {
		return rejection
	}

	if rejection := s.checkFilter(m); rejection != nil {
		return rejection
	}

	if response := s.uniqueStep(m); response != nil {
		return response
	}

	current, exists := s.Users[m.Record.ID]
	switch m.Kind {
	case wire.Hello:
		return &wire.Message{Kind: wire.Welcome, Clock: host.Clock() + ClockOffset, Greeting: Greeting(name)}
	case wire.Ping:
		return &wire.Message{Kind: wire.Pong, Clock: host.Clock() + ClockOffset}
	case wire.Get:
		if !exists {
			return &wire.Message{Kind: wire.Outcome, Result: wire.Missing, Touched: 1}
		}
		return &wire.Message{Kind: wire.Outcome, Result: wire.Found, Touched: 1, Record: current}
	case wire.Count, wire.CountBy:
		response := &wire.Message{Kind: wire.Counts}
		if m.Kind == wire.CountBy {
			response.Kind = wire.Matches
		}
		for _, want := range m.Set {
			response.Counts = append(response.Counts, wire.ShardCount{Shard: want, Users: uint64(len(s.selected(want, m)))})
		}
		return response
	case wire.List, wire.ListBy:
		return s.page(m)
	case wire.Search:
		return s.search(m)
	case wire.Changes:
		return s.changes(name, m)
	}

	if s.Inactive && shard.NeedsAttributes(m.Op, m.Record.Attributes) {
		return &wire.Message{Kind: wire.Error, Code: wire.Unsupported, Text: "protocol version 5 is not active"}
	}

	// A retry of a write, recognized by its request id, gets the original response.
	if before := s.done[m.Request]; before != nil {
		again := *before
		if !shard.IsRejection(again.Result) && again.Result != resultOf(m.Op, again.Result != wire.Created) {
			return &wire.Message{Kind: wire.Outcome, Result: wire.Reused, Touched: 1}
		}
		return &again
	}

	response := s.write(m, current, exists)
	if response.Result != wire.Unreserved { // the write is sent again, with tokens
		s.done[m.Request] = new(*response)
	}
	return response
}

// checkRole returns an error response if the named node may not serve a request, and nil otherwise.
func (s *Store) checkRole(name string, m *wire.Message) *wire.Message {
	set := m.Set
	if m.Kind == wire.Get || m.Kind == wire.Write || m.Kind == wire.List || m.Kind == wire.ListBy ||
		(m.Kind == wire.Search && len(set) == 0) {
		set = []uint64{m.Shard}
	}

	for _, at := range set {
		v := s.Views[at]
		leads := name == "db-"+strconv.Itoa(v.Leader)
		backs := name == "db-"+strconv.Itoa(v.Backup)
		if s.Slots != nil {
			leads = name == s.Slots[v.Leader].Name
			backs = name == s.Slots[v.Backup].Name
		}
		if s.Slots != nil && !leads && !backs {
			return &wire.Message{Kind: wire.Error, Code: wire.NotHere, Text: "this node has no replica of the shard"}
		}

		backs = backs && v.InSync
		if m.Kind == wire.Get || m.Kind == wire.Write {
			backs = false
		}
		if !leads && !backs {
			return &wire.Message{Kind: wire.Error, Code: wire.NotLeader, Text: "another node leads the shard"}
		}
	}
	return nil
}

func (s *Store) write(m *wire.Message, current wire.Record, exists bool) *wire.Message {
	rejection := &wire.Message{Kind: wire.Outcome, Touched: 1, Record: wire.Record{ID: m.Record.ID}}
	switch {
	case m.Match.Kind != 0 && !matches(m.Match, current), m.Unless.Kind != 0 && matches(m.Unless, current):
		rejection.Result = wire.Mismatch
		rejection.Record = current
		return rejection
	case m.Op == wire.Create && exists:
		rejection.Result = wire.Exists
		rejection.Record = current
		return rejection
	case m.Op != wire.Create && m.Op != wire.Replace && !exists:
		rejection.Result = wire.Missing
		return rejection
	}

	next := m.Record
	if m.Op == wire.Update {
		next = current
		if m.Fields&wire.HasName != 0 {
			next.Name = m.Record.Name
		}
		if m.Fields&wire.HasEmail != 0 {
			next.Email = m.Record.Email
		}
		if m.Fields&wire.HasGroup != 0 {
			next.Group = m.Record.Group
		}
		if m.Fields&wire.HasAttributes != 0 {
			next.Attributes = attributes.Merge(current.Attributes, m.Record.Attributes)
		}
	}
	if shard.RecordText((*shard.Record)(&next)) > shard.MaxText {
		rejection.Result = wire.Oversized
		rejection.Record = current
		return rejection
	}

	if rejection := s.checkTokens(m, current, next); rejection != nil {
		return rejection
	}

	s.Last++
	next.Epoch, next.LSN = 1, s.Last
	if !s.Inactive && m.Op != wire.Delete {
		next.Created, next.Updated = timesAfter(m, current)
	}
	s.Users[next.ID] = next
	s.Order = nil
	if m.Op == wire.Delete {
		delete(s.Users, next.ID)
	}
	s.logWrite(resultOf(m.Op, exists), next)
	return &wire.Message{Kind: wire.Outcome, Result: resultOf(m.Op, exists), Touched: 2, Record: next}
}

// resultOf returns the result of an operation that succeeds. existed says whether the user existed before.
func resultOf(op wire.Op, existed bool) wire.Result {
	switch {
	case op != wire.Replace:
		return shard.SuccessOf(op)
	case existed:
		return wire.Updated
	}
	return wire.Created
}

// timesAfter returns a user's times after a write. current.ID is empty if the write creates the user.
func timesAfter(m *wire.Message, current wire.Record) (created, updated int64) {
	now := time.Now().UnixMilli()
	switch {
	case m.Op == wire.Replace && m.Fields&wire.HasCreated != 0:
		return m.Record.Created, now
	case current.ID == "":
		return now, now
	}
	return current.Created, now
}

// matches reports whether a precondition names the current version of a user. current.ID is empty if the user does not
// exist.
func matches(c wire.Condition, current wire.Record) bool {
	return current.ID != "" && (c.Kind == wire.AnyVersion ||
		slices.Contains(c.Versions, wire.LogPosition{Epoch: current.Epoch, LSN: current.LSN}))
}

// Ordered returns the users of a shard in list order. The caller must hold Mutex.
func (s *Store) Ordered(want int) []wire.Record {
	if all, known := s.Order[want]; known {
		return all
	}

	all := []wire.Record{}
	for id, u := range s.Users {
		if at, _ := shard.ShardOf(s.Layout, id); at == want {
			all = append(all, u)
		}
	}

	slices.SortFunc(all, func(a, b wire.Record) int { return cmp.Compare(s.listKey(a.ID), s.listKey(b.ID)) })

	if s.Order == nil {
		s.Order = map[int][]wire.Record{}
	}
	s.Order[want] = all
	return all
}

// listKey returns the key by which a user is sorted within its shard.
func (s *Store) listKey(id string) string {
	_, bucket := shard.ShardOf(s.Layout, id)
	return string(shard.AppendKey(nil, bucket, id))
}

func (s *Store) page(m *wire.Message) *wire.Message {
	if m.Limit < 1 || m.Limit > 1000 {
		return &wire.Message{Kind: wire.Error, Code: wire.BadRequest, Text: "expected a limit of 1 to 1000"}
	}

	all := s.selected(m.Shard, m)
	users := uint64(len(all))
	start := int(m.Offset)
	if len(m.After) > 0 {
		after := s.listKey(string(m.After)) // the cursor's user need not exist any more
		start = sort.Search(len(all), func(i int) bool { return s.listKey(all[i].ID) > after })
	}
	all = all[min(start, len(all)):]
	all = all[:min(int(m.Limit), len(all))]
	return &wire.Message{Kind: wire.Page, Shard: m.Shard, Users: users, Records: all}
}

// Fill stores n users, with the ids u0, u1 and so on, bypassing the gateway.
func (s *Store) Fill(n int) {
	s.Mutex.Lock()
	defer s.Mutex.Unlock()
	s.Order = nil
	for i := range n {
		id := "u" + strconv.Itoa(i)
		s.Users[id] = wire.Record{ID: id, Name: "n", Email: "e", Group: int64(i), Epoch: 1, LSN: uint64(i + 1)}
	}

	// These users are not logged as writes, so a change feed sees them only in its initial copy.
	s.Last = max(s.Last, uint64(n))
	s.trim()
}

// SetViews applies change to the view of each shard, and increments the epoch of each view that changed.
func (s *Store) SetViews(change func(s int, v shard.View) shard.View) {
	s.Mutex.Lock()
	defer s.Mutex.Unlock()
	for i, v := range s.Views {
		if next := change(i, v); next != v {
			next.Epoch = v.Epoch + 1
			s.Views[i] = next
		}
	}
}

// AddIndexes gives the cluster indexes that are ready immediately, without a backfill.
func (s *Store) AddIndexes(indexes ...shard.Index) {
	s.Mutex.Lock()
	defer s.Mutex.Unlock()
	for _, i := range indexes {
		s.Indexes |= shard.IndexBit(i)
	}
}

// Put stores users, bypassing the gateway and the change feed.
func (s *Store) Put(users ...wire.Record) {
	s.Mutex.Lock()
	defer s.Mutex.Unlock()
	s.Order = nil
	for _, u := range users {
		s.Last++
		u.Epoch, u.LSN = 1, s.Last
		s.Users[u.ID] = u
	}
}

func filterOf(m *wire.Message) shard.Filter {
	return shard.Filter{Fields: m.Fields, Email: m.Record.Email, Group: m.Record.Group}
}

// checkFilter returns an error response if a request has a filter that the nodes cannot serve, and nil otherwise.
func (s *Store) checkFilter(m *wire.Message) *wire.Message {
	if m.Kind != wire.CountBy && m.Kind != wire.ListBy {
		return nil
	}

	filter := filterOf(m)
	index := shard.IndexFor(&filter)
	if !shard.HasIndex(s.Indexes, index) {
		text := "the cluster has no " + shard.IndexNames[index] + " index"
		return &wire.Message{Kind: wire.Error, Code: wire.NoIndex, Text: text}
	}

	shards := m.Set
	if m.Kind == wire.ListBy {
		shards = []uint64{m.Shard}
	}
	byEmail := &wire.Message{Fields: wire.HasEmail, Record: m.Record}
	for _, at := range shards {
		if index == shard.EmailIndex && len(s.selected(at, byEmail)) > shard.MaxEmailMatches {
			return &wire.Message{Kind: wire.Error, Code: wire.TooMany, Text: "too many users have this email"}
		}
	}

	return nil
}

// selected returns the users of a shard that a request's filter selects, in list order.
func (s *Store) selected(at uint64, m *wire.Message) []wire.Record {
	all := s.Ordered(int(at))
	if m.Fields == 0 {
		return all
	}

	filter := filterOf(m)

	return slices.DeleteFunc(slices.Clone(all), func(u wire.Record) bool { return !shard.Matches(&filter, u.Email, u.Group) })
}
