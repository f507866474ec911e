package fold

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"tandem/shard"
)

// userOverhead is about how many bytes a snapshot needs for a user besides its id and JSON.
const userOverhead = 34

// Key identifies a user.
type Key struct {
	Shard int
	ID    string
}

// User is one version of a user. The zero value stands for a deleted one.
type User struct {
	Epoch, LSN uint64
	JSON       string // with the attributes, but without meta

	// In ms since 1970. Both are 0 if the cluster has recorded none.
	Created, Updated int64
}

// Users holds users by shard and id.
type Users map[int]map[string]User

// Position identifies the cluster that a set of users comes from, and the point in its change feed that they reflect.
type Position struct {
	Incarnation string    `json:"incarnation"`
	Shards      int       `json:"shards"`
	Partition   Partition `json:"-"`
	Token       string    `json:"token"`             // resume token of the feed; "" if all users must be copied again
	Copying     []int     `json:"copying,omitempty"` // the shards whose users are still being copied from the cluster

	Private string `json:"private,omitempty" msgpack:"-"` // identifies the private attributes, which the users lack
}

// State is an aggregator's state. Step modifies its maps in place, so only the State that Step returns may be used.
type State struct {
	Position Position
	Users    Users
	Count    int   // number of users in Users
	Bytes    int64 // estimated size of a snapshot of all users

	// digests describe Users. Each snapshot has them, so that the next start notices what the store has lost.
	digests Digests

	// applied has, by shard, the LSN of the last write applied since the process started or the shard was reset.
	applied map[int]uint64

	saveEvery int
	changed   map[Key]User // the users that were written or deleted since the last snapshot
	events    int          // number of events since the last snapshot
	moved     bool         // Position has changed since the last snapshot
	saveSoon  bool         // the next snapshot does not wait for saveEvery events
	saveAll   bool         // the store requested that the next snapshot has all users
	erase     Erase        // the one that the next snapshot is for, if any
	Saving    bool         // Step has returned a snapshot, and has not yet received the Saved input for it
}

// Restore returns the State for the position and users of a stored snapshot. saveEvery is the number of events after
// which the next snapshot is due.
func Restore(position Position, users Users, saveEvery int) State {
	s := State{Position: position, Users: users, digests: Digests{}, applied: map[int]uint64{}, saveEvery: saveEvery,
		changed: map[Key]User{}}

	for number, ofShard := range users {
		digest := Digest{Users: len(ofShard)}
		for id, user := range ofShard {
			s.Bytes += sizeOf(id, user)
			digest.Sum += hashOf(id, user)
		}
		s.Count += digest.Users
		s.digests[number] = digest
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

// Each iterates over all users.
func Each(users Users) iter.Seq2[Key, User] {
	return func(yield func(Key, User) bool) {
		for number, ofShard := range users {
			for id, user := range ofShard {
				if !yield(Key{number, id}, user) {
					return
				}
			}
		}
	}
}

// Result is the outcome of a Lookup.
type Result int

// The results of a Lookup. With Incomplete and Foreign, it is unknown whether the user exists.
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

// MaxPartitions limits the number of aggregators.
const MaxPartitions = 1024

// Partition is one aggregator's share of a cluster: the shards s with s mod Count = Index.
type Partition struct{ Index, Count int }

func (p Partition) String() string { return strconv.Itoa(p.Index) + "/" + strconv.Itoa(p.Count) }

// Has reports whether a shard belongs to the partition.
func (p Partition) Has(shard int) bool { return shard%p.Count == p.Index }

// ParsePartition parses INDEX/COUNT.
func ParsePartition(text string) (Partition, error) {
	left, right, _ := strings.Cut(text, "/")
	index, indexErr := strconv.Atoi(left)
	count, countErr := strconv.Atoi(right)
	if indexErr != nil || countErr != nil || index < 0 || index >= count || count > MaxPartitions {
		return Partition{}, fmt.Errorf("expected INDEX/COUNT with 0 <= INDEX < COUNT <= %d, such as 0/3, found %q",
			MaxPartitions, text)
	}

	return Partition{index, count}, nil
}
