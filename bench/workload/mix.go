package workload

import (
	"fmt"
	"math"
	"strings"
)

// The kinds of operation.
const (
	OpCreate = "create"
	OpGet    = "get"
	OpUpdate = "update"
	OpModify = "modify" // read-modify-write: a get and then an update on the condition of If-Match
	OpDelete = "delete"
	OpCount  = "count"
	OpList   = "list"
)

// Operation is one thing that a user does. Number is unique in a run, and what the operation writes contains it.
type Operation struct {
	Number uint64
	Kind   string
	Key    uint64 // which user it is about
	User   User   // of a create the whole user; of an update the id and the fields that change
	Offset uint64 // of a list, in parts of 2^64 of all users
	Limit  uint64
}

// share is how many in a hundred operations are of a kind.
type share struct {
	kind string
	of   uint64
}

// Mix is a mix of operations and the way in which it chooses its users.
type Mix struct {
	Description string
	Keys        string
	Shares      []share
}

// Mixes are the mixes: what users do, and the core workloads of YCSB. They never change.
var Mixes = map[string]Mix{
	"crud": {"users as they do it", "uniform", []share{{OpGet, 55}, {OpUpdate, 20}, {OpCreate, 10}, {OpDelete, 8},
		{OpCount, 3}, {OpList, 4}}},
	"a": {"YCSB A, half updates", "zipfian", []share{{OpGet, 50}, {OpUpdate, 50}}},
	"b": {"YCSB B, mostly reads", "zipfian", []share{{OpGet, 95}, {OpUpdate, 5}}},
	"c": {"YCSB C, reads only", "zipfian", []share{{OpGet, 100}}},
	"d": {"YCSB D, reads of what is new", "latest", []share{{OpGet, 95}, {OpCreate, 5}}},
	"e": {"YCSB E, short pages", "zipfian", []share{{OpList, 95}, {OpCreate, 5}}},
	"f": {"YCSB F, read-modify-write", "zipfian", []share{{OpGet, 50}, {OpModify, 50}}},
}

// Workload is what a run does, a pure function of its settings: operation i of a workload is the same one always.
type Workload struct {
	Seed    uint64 // of the operations
	Users   uint64 // of the users
	Records uint64 // users 0 to Records-1 are made in the load phase
	Mix     Mix
	Keys    string // uniform, zipfian or latest
	Zipf    Zipf
	Size    int    // least length of a name, in bytes
	First   uint64 // number of the first operation
	// is added to the numbers of the run phase, so that runs with the same users do not write the same values
	Numbers uint64
	Fresh   bool // creates are of new users only
}

// Prepare completes a workload: it takes the key distribution from the mix if none is set, and precomputes it.
func Prepare(w Workload) Workload {
	if w.Keys == "" {
		w.Keys = w.Mix.Keys
	}
	if w.Keys != "uniform" {
		w.Zipf = newZipf(w.Records)
	}
	return w
}

// golden64 is 2^64 over the golden ratio: multiples of it are far apart.
const golden64 = 0x9e3779b97f4a7c15

// lastPage is the largest page that a workload asks for, as YCSB E has it.
const lastPage = 100

// unique is what makes a write's value unlike that of every other write.
func unique(number uint64) string { return fmt.Sprintf("#%d", number) }

// newUser returns a user as operation number creates it.
func newUser(w Workload, u User, number uint64) User {
	u.Name += " " + unique(number)
	u.Name += strings.Repeat("x", max(0, w.Size-len(u.Name)))
	return u
}

// LoadOperation returns operation i of the load phase: it creates user i.
func LoadOperation(w Workload, i, _ uint64) (Operation, uint64) {
	return Operation{Number: w.First + i, Kind: OpCreate, Key: i, User: newUser(w, MakeUser(w.Users, i), w.First+i)}, 0
}

// RunOperation returns operation i of the run phase, and how many users the operations up to it have created, given how
// many were before it.
func RunOperation(w Workload, i, made uint64) (Operation, uint64) {
	base := mix(w.Seed*golden64+i+1) + w.First*golden64
	dice := mix(base+golden64) % 100
	op := Operation{Number: w.Numbers + w.First + i, Kind: OpGet}
	for _, s := range w.Mix.Shares {
		if op.Kind = s.kind; dice < s.of {
			break
		}
		dice -= s.of
	}
	chance, known := mix(base-golden64), w.Records+made
	switch op.Kind {
	case OpCreate:
		op.Key = known
		if chance%4 == 0 && w.Mix.Keys == "uniform" && !w.Fresh { // a user that may have been deleted, or is there
			op.Key = mix(chance) % known
			op.User = newUser(w, MakeUser(w.Users, op.Key), op.Number)
			return op, made
		}
		op.User = newUser(w, MakeUser(w.Users, op.Key), op.Number)
		return op, made + 1
	case OpList:
		op.Offset, op.Limit = chooseKey(w, chance, known)*(math.MaxUint64/known), 1+mix(chance)%lastPage
		return op, made
	case OpCount:
		return op, made
	case OpDelete: // whatever the keys: the popular users are to stay
		op.Key = chance % known
	default:
		op.Key = chooseKey(w, chance, known)
	}
	if op.Kind == OpUpdate || op.Kind == OpModify {
		was := newUser(w, MakeUser(w.Users, op.Key), op.Number)
		op.User = User{ID: was.ID, Name: was.Name}
		if chance>>8%3 == 0 {
			op.User = User{ID: was.ID, Email: unique(op.Number)[1:] + "." + MakeUser(w.Users, op.Key).Email,
				Group: int64(1 + chance>>16%1000)}
		}
	}
	if op.User.ID == "" {
		op.User.ID = MakeUser(w.Users, op.Key).ID
	}
	return op, made
}

// chooseKey returns one of the users 0 to known-1 by chance.
func chooseKey(w Workload, chance, known uint64) uint64 {
	switch w.Keys {
	case "zipfian": // scrambled: the popular ones are spread over all
		return mix(rank(w.Zipf, chance)+w.Users) % w.Records
	case "latest":
		return known - 1 - min(known-1, rank(w.Zipf, chance))
	}
	return chance % known
}

// The phases of a run: users are created, the mix is run and judged, everything is read back.
const (
	PhaseLoad  = "load"
	PhaseRun   = "run"
	PhaseCheck = "check"
)
