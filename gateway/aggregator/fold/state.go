package fold

import (
	"slices"

	"tandem/shard"
)

// userOverhead is about how many bytes a snapshot needs for a user besides its id and JSON.
const userOverhead = 16

// Key identifies a user.
type Key struct {
	Shard int
	ID    string
}

// User is one version of a user. The zero value stands for a deleted one.
type User struct {
	Epoch, LSN uint64
	JSON       string
}

// Users holds users by shard and id.
type Users map[int]map[string]User

// Position says which state of which cluster a set of users is.
type Position struct {
	Incarnation string    `json:"incarnation"`
	Shards      int       `json:"shards"`
	Partition   Partition `json:"-"`
	Token       string    `json:"token"`             // resumes the feed; "" if the users are of no use
	Copying     []int     `json:"copying,omitempty"` // the shards that still lack users
}

// State is an aggregator's state. Step takes over its maps.
type State struct {
	Position Position
	Users    Users
	Count    int   // of Users
	Bytes    int64 // estimated size of a snapshot of all users

	applied map[int]uint64 // by shard: the LSN of the last write since the start or the shard's reset

	saveEvery int
	changed   map[Key]User // since the last snapshot
	events    int          // since the last snapshot
	moved     bool         // Position has changed since the last snapshot
	saveSoon  bool         // the next snapshot does not wait for saveEvery events
	saveAll   bool         // the store has asked for all users
	Saving    bool         // a snapshot has been returned, and its Saved has not arrived
}

// Restore returns the state of a snapshot. A snapshot becomes due after saveEvery events.
func Restore(position Position, users Users, saveEvery int) State {
	s := State{Position: position, Users: users, applied: map[int]uint64{}, saveEvery: saveEvery,
		changed: map[Key]User{}}

	for _, ofShard := range users {
		s.Count += len(ofShard)
		for id, user := range ofShard {
			s.Bytes += sizeOf(id, user)
		}
	}

	return s
}

func sizeOf(id string, user User) int64 { return int64(len(id) + len(user.JSON) + userOverhead) }

// Put stores a user, or removes it if it is the zero User.
func Put(users Users, key Key, user User) {
	switch {
	case user.JSON == "":
		delete(users[key.Shard], key.ID)
	case users[key.Shard] == nil:
		users[key.Shard] = map[string]User{key.ID: user}
	default:
		users[key.Shard][key.ID] = user
	}
}

// Result is the outcome of a Lookup.
type Result int

// Only Found and Missing say anything about the user.
const (
	Found      Result = iota
	Missing           // the user did not exist at the state's position
	Incomplete        // the user's shard has not been copied completely
	Foreign           // the user's shard is in another partition
)

// Lookup finds a user by id.
func Lookup(s *State, id string) (User, Result) {
	if s.Position.Token == "" {
		return User{}, Incomplete
	}

	number, _ := shard.ShardOf(shard.Layout{Shards: s.Position.Shards}, id)
	user, exists := s.Users[number][id]

	switch {
	case !s.Position.Partition.Has(number):
		return User{}, Foreign
	case slices.Contains(s.Position.Copying, number):
		return User{}, Incomplete
	case !exists:
		return User{}, Missing
	}

	return user, Found
}
