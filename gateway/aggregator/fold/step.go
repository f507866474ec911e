package fold

import "maps"

// Kind is the kind of an Event.
type Kind int

// The kinds of Event.
const (
	Copy     Kind = iota // an existing user, sent while the feed copies all users of its shard
	Write                // a create or an update
	Delete               // a deletion; Event.User has its LSN, and no JSON
	Reset                // forget the users of Key.Shard
	ResetAll             // forget all users
)

// Event is a line of the feed.
type Event struct {
	Kind Kind
	Key  Key
	User User
}

// Input is a Batch, a Flush, an Erase or a Saved.
type Input interface{ isInput() }

// Batch has the events between two checkpoints of the feed, and the position after them. Step applies both together, so
// that the users in memory always match a resume token.
//
// Otherwise a deleted user could stay in memory forever. The feed copies the user after the last checkpoint, the
// connection breaks, and the user is deleted. The resumed feed then neither copies that user nor reports the deletion.
type Batch struct {
	Events   []Event
	Position Position
}

// Flush requests a snapshot if anything has changed, without waiting for the usual number of events.
type Flush struct{}

// Erase requests a snapshot after which the store has no earlier values, as far as it can delete them.
type Erase struct {
	Purge    int  // not 0; the snapshot repeats it
	WantsAll bool // see Saved
}

// Saved is the store's response to a Snapshot.
type Saved struct {
	Failed   *Snapshot // the snapshot that could not be stored; nil on success
	WantsAll bool      // the next snapshot should have all users
}

func (Batch) isInput() {}
func (Flush) isInput() {}
func (Erase) isInput() {}
func (Saved) isInput() {}

// Snapshot is what a store must save, atomically. It shares no maps with the State.
type Snapshot struct {
	Position  Position
	Digests   Digests      // of all users at Position; never nil
	Changed   map[Key]User // the users that were written or deleted since the previous snapshot
	All       Users        // all users if they were requested; otherwise nil
	LiveBytes int64        // see State.Bytes
	Purge     int          // from the latest Erase since the previous snapshot, or 0
}

// Step applies an input, and returns a snapshot if one is due. It returns no further snapshot while one is being saved.
// A slow store therefore does not delay events: the next snapshot just covers more of them.
func Step(s State, input Input) (State, *Snapshot) {
	switch in := input.(type) {
	case Batch:
		for _, e := range in.Events {
			s = apply(s, e)
		}
		s = advance(s, in.Position)

	case Flush:
		s.saveSoon = s.saveSoon || s.moved || len(s.changed) > 0

	case Erase:
		s.erase, s.saveSoon = in, true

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

// apply applies one event to the state. It ignores an event that is repeated or older than the stored user, so that a
// user never returns to an earlier version.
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

	digest := s.digests[e.Key.Shard]
	if exists {
		digest = Digest{digest.Users - 1, digest.Sum - hashOf(e.Key.ID, old)}
		s.Count--
		s.Bytes -= sizeOf(e.Key.ID, old)
	}

	user := User{}
	if e.Kind != Delete {
		user = e.User
		digest = Digest{digest.Users + 1, digest.Sum + hashOf(e.Key.ID, user)}
		s.Count++
		s.Bytes += sizeOf(e.Key.ID, user)
	}
	Put(s.Users, e.Key, user)
	s.digests[e.Key.Shard] = digest
	s.changed[e.Key] = user
	s.events++

	return s
}

// reset removes the users of one shard, or of all shards. The next snapshot lists them as deleted, unless they have
// been copied again by then.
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
		delete(s.digests, number)
	}

	return s
}

// advance sets the state's position to that of a checkpoint. If that checkpoint ends the copying of the users, a
// snapshot becomes due immediately, so that a restarted aggregator can serve without copying again.
func advance(s State, to Position) State {
	wasCopying := s.Position.Token == "" || len(s.Position.Copying) > 0
	hasCopied := wasCopying && to.Token != "" && len(to.Copying) == 0
	if hasCopied || to.Private != s.Position.Private { // a restart must not bring back what has become private
		s.saveSoon = true
	}

	s.moved = s.moved || to.Token != s.Position.Token
	s.Position = to

	return s
}

func takeSnapshot(s State) (State, *Snapshot) {
	snapshot := &Snapshot{Position: s.Position, Digests: maps.Clone(s.digests), Changed: s.changed, LiveBytes: s.Bytes,
		Purge: s.erase.Purge}
	if s.saveAll || s.erase.WantsAll {
		snapshot.All = Users{}
		for number, users := range s.Users {
			snapshot.All[number] = maps.Clone(users)
		}
	}

	s.changed = map[Key]User{}
	s.events = 0
	s.moved, s.saveSoon = false, false
	s.saveAll, s.erase = false, Erase{}
	s.Saving = true

	return s, snapshot
}
