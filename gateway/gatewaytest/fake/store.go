package fake

import (
	"strconv"
	"sync"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
)

// Store holds the data that all fake nodes of a cluster share.
type Store struct {
	Mutex sync.Mutex // guards all other fields

	// The cluster.
	Layout  shard.Layout
	Views   []shard.View   // by shard: the views that the nodes act on, whatever views they send to the gateway
	Slots   []shard.Slot   // the nodes that Views refers to; if nil, node i is db-i
	Indexes shard.IndexSet // which of the indexes on email and group exist

	// The cluster's clock.
	ahead   int64 // of this machine's
	leaptTo int64 // its reading after the last Leap

	// The users.
	Users map[string]shard.Record           // by id
	Order map[int][]shard.Record            // cache for Ordered, by shard; set it to nil after changing Users
	Last  uint64                            // the log sequence number (LSN) of the last write
	done  map[shard.RequestID]*wire.Message // the response to each write so far, so that a retry gets the same one

	// Lists and the change feed.
	MaxPage int                   // the most records in one frame of a list response
	Pause   time.Duration         // the delay before each frame of a list response
	Logs    map[int][]shard.Entry // by shard: the writes that the change feed can read
	Trimmed map[int]uint64        // by shard: the writes up to this LSN have been discarded from Logs

	// Unique values.
	constraints  shard.Constraints
	reservations map[string]shard.Record // by id
	floors       map[string]uint64       // by user and reservation: the LSN up to which tokens are void
}

// NewStore returns an empty store with the views of a new cluster.
func NewStore(layout shard.Layout) *Store {
	s := &Store{
		Layout:       layout,
		ahead:        ClockOffset,
		leaptTo:      shard.ClockOrigin,
		Users:        map[string]shard.Record{},
		done:         map[shard.RequestID]*wire.Message{},
		MaxPage:      maxLimit,
		Logs:         map[int][]shard.Entry{},
		Trimmed:      map[int]uint64{},
		reservations: map[string]shard.Record{},
		floors:       map[string]uint64{},
	}
	for i := range layout.Shards {
		s.Views = append(s.Views, shard.InitialView(layout, i))
	}
	return s
}

// Greeting returns the handshake of a node in the cluster db-0, db-1, db-2.
func Greeting(name string) wire.Greeting {
	return wire.Greeting{Least: wire.Least, Most: wire.Most, Cluster: "tandem", Role: "node", Name: name,
		Incarnation: [16]byte{1}, Ring: shard.RingHash([]string{"db-0", "db-1", "db-2"}), Shards: 24,
		Lease: int64(100 * time.Millisecond), Grace: int64(120 * time.Millisecond), Store: 1,
		Start: wire.StoreStart{Nonce: 1}}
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

	switch m.Kind {
	case wire.Hello:
		return &wire.Message{Kind: wire.Welcome, Clock: host.Clock() + s.ahead, Uptime: host.Clock() + uptimeOffset,
			Greeting: Greeting(name)}
	case wire.Ping:
		return &wire.Message{Kind: wire.Pong, Clock: host.Clock() + s.ahead, Uptime: host.Clock() + uptimeOffset}
	case wire.Echo:
		return &wire.Message{Kind: wire.Echo, Data: m.Data}
	case wire.Get:
		if user, exists := s.Users[m.Record.ID]; exists {
			return &wire.Message{Kind: wire.Outcome, Result: shard.Found, Touched: 2, Record: user}
		}
		return &wire.Message{Kind: wire.Outcome, Result: shard.Missing, Touched: 2}
	case wire.Count, wire.CountBy:
		return s.count(m)
	case wire.List, wire.ListBy:
		return s.page(m)
	case wire.Search:
		return s.search(m)
	case wire.Erasures: // the fake nodes cannot erase
		return &wire.Message{Kind: wire.Page}
	case wire.Changes:
		return s.changes(name, m)
	}
	return s.writeOnce(m)
}

// Leap moves the cluster's clock forward. To a gateway, that is as if its own machine had been paused.
func (s *Store) Leap(by time.Duration) {
	s.Mutex.Lock()
	defer s.Mutex.Unlock()
	s.ahead += int64(by)
	s.leaptTo = host.Clock() + s.ahead
}

// isOverdue reports whether a deadline had passed by the last Leap. Time alone expires no write, so that no test
// depends on the machine's speed.
func (s *Store) isOverdue(deadline int64) bool {
	s.Mutex.Lock()
	defer s.Mutex.Unlock()
	return deadline < s.leaptTo
}

// checkRole returns an error response if the named node may not serve a request, and nil otherwise.
func (s *Store) checkRole(name string, m *wire.Message) *wire.Message {
	needsLeader := m.Kind == wire.Get || m.Kind == wire.Write
	isList := m.Kind == wire.List || m.Kind == wire.ListBy
	isScan := m.Kind == wire.Search && len(m.Set) == 0
	shards := m.Set
	if needsLeader || isList || isScan {
		shards = []uint64{m.Shard}
	}

	for _, at := range shards {
		v := s.Views[at]
		isLeader := name == s.nameOf(v.Leader)
		isBackup := name == s.nameOf(v.Backup)
		if s.Slots != nil && !isLeader && !isBackup {
			return &wire.Message{Kind: wire.Error, Code: wire.NotHere, Text: "this node has no replica of the shard"}
		}

		servesAsBackup := isBackup && v.InSync && !needsLeader
		if !isLeader && !servesAsBackup {
			return &wire.Message{Kind: wire.Error, Code: wire.NotLeader, Text: "another node leads the shard"}
		}
	}
	return nil
}

// nameOf returns the name of a node number.
func (s *Store) nameOf(node int) string {
	if s.Slots == nil {
		return "db-" + strconv.Itoa(node)
	}
	return s.Slots[node].Name
}

// Fill stores n users, with the ids u0, u1 and so on, bypassing the gateway.
func (s *Store) Fill(n int) {
	s.Mutex.Lock()
	defer s.Mutex.Unlock()
	s.Order = nil
	for i := range n {
		id := "u" + strconv.Itoa(i)
		s.Users[id] = shard.Record{ID: id, Name: "n", Email: "e", Group: int64(i), Epoch: 1, LSN: uint64(i + 1)}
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
func (s *Store) Put(users ...shard.Record) {
	s.Mutex.Lock()
	defer s.Mutex.Unlock()
	s.Order = nil
	for _, u := range users {
		s.Last++
		u.Epoch, u.LSN = 1, s.Last
		s.Users[u.ID] = u
	}
}
