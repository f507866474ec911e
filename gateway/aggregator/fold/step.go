package fold

import "maps"

// Kind is the kind of an Event.
type Kind int

// The kinds of Event.
const (
	Copy     Kind = iota // a user as it was during the copy of its shard
	Write                // a create or an update
	Delete               // only User.LSN is set
	Reset                // forget the users of Key.Shard
	ResetAll             // forget all users
)

// Event is a line of the feed.
type Event struct {
	Kind Kind
	Key  Key
	User User
}

// Input is a Batch, a Flush or a Saved.
type Input interface{ isInput() }

// Batch is the events between two checkpoints, and the position after them. They are applied together, so that the
// users always match a token. Otherwise a connection that broke during a copy could leave a user whose deletion the
// next connection does not report.
type Batch struct {
	Events   []Event
	Position Position
}

// Flush asks for a snapshot of whatever has changed, however little.
type Flush struct{}

// Saved is the store's response to a Snapshot.
type Saved struct {
	Failed   *Snapshot // nil if the snapshot was stored
	WantsAll bool      // the next snapshot should have all users
}

func (Batch) isInput() {}
func (Flush) isInput() {}
func (Saved) isInput() {}

// Snapshot is what a store must save, atomically. It shares no maps with the State.
type Snapshot struct {
	Position  Position
	Changed   map[Key]User // since the previous snapshot
	All       Users        // nil unless the store asked for it
	LiveBytes int64        // see State.Bytes
}

// Step applies an input, and returns a snapshot if one is due. There is at most one snapshot in flight, so a slow store
// delays no event: the next snapshot just covers more of them.
func Step(s State, input Input) (State, *Snapshot) {
	switch in := input.(type) {
	case Batch:
		for _, e := range in.Events {
			s = apply(s, e)
		}
		s = advance(s, in.Position)

	case Flush:
		s.saveSoon = s.saveSoon || s.moved || len(s.changed) > 0

	case Saved:
		s.Saving = false
		s.saveAll = in.WantsAll
		if in.Failed != nil {
			maps.Copy(in.Failed.Changed, s.changed)
			s.changed = in.Failed.Changed
			s.saveSoon = true
		}
	}

	if s.Saving || s.events < s.saveEvery && !s.saveSoon && !s.saveAll {
		return s, nil
	}

	return takeSnapshot(s)
}

// apply folds one event into the state. It ignores a repeated one, so that no user's version goes back.
func apply(s State, e Event) State {
	if e.Kind == Reset || e.Kind == ResetAll {
		return reset(s, e)
	}

	old, exists := s.Users[e.Key.Shard][e.Key.ID]
	if old.LSN > e.User.LSN || e.Kind != Copy && e.User.LSN <= s.applied[e.Key.Shard] {
		return s
	}

	if e.Kind != Copy {
		s.applied[e.Key.Shard] = e.User.LSN
	}
	if exists {
		s.Count--
		s.Bytes -= sizeOf(e.Key.ID, old)
	}

	user := User{}
	if e.Kind != Delete {
		user = e.User
		s.Count++
		s.Bytes += sizeOf(e.Key.ID, user)
	}
	Put(s.Users, e.Key, user)
	s.changed[e.Key] = user
	s.events++

	return s
}

// reset forgets one shard or all. The next snapshot lists their users as deleted, unless they have been copied again.
func reset(s State, e Event) State {
	isReset := func(number int, _ uint64) bool { return e.Kind == ResetAll || number == e.Key.Shard }
	maps.DeleteFunc(s.applied, isReset)

	for number, users := range s.Users {
		if e.Kind != ResetAll && number != e.Key.Shard {
			continue
		}

		for id, user := range users {
			s.changed[Key{number, id}] = User{}
			s.Bytes -= sizeOf(id, user)
		}
		s.Count -= len(users)
		delete(s.Users, number)
	}

	return s
}

// advance moves the state to a checkpoint. The end of a copy is saved immediately, so that a restart can serve.
func advance(s State, to Position) State {
	wasCopying := s.Position.Token == "" || len(s.Position.Copying) > 0
	if wasCopying && to.Token != "" && len(to.Copying) == 0 {
		s.saveSoon = true
	}

	s.moved = s.moved || to.Token != s.Position.Token
	s.Position = to

	return s
}

func takeSnapshot(s State) (State, *Snapshot) {
	snapshot := &Snapshot{Position: s.Position, Changed: s.changed, LiveBytes: s.Bytes}
	if s.saveAll {
		snapshot.All = Users{}
		for number, users := range s.Users {
			snapshot.All[number] = maps.Clone(users)
		}
	}

	s.changed = map[Key]User{}
	s.events = 0
	s.moved, s.saveSoon = false, false
	s.saveAll = false
	s.Saving = true

	return s, snapshot
}
