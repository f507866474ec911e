package workload

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// The phases of a run.
const (
	PhaseLoad  = "load"  // create the initial users
	PhaseRun   = "run"   // send the mix of operations and measure it
	PhaseCheck = "check" // read everything back
)

// The kinds of operation.
const (
	OpCreate = "create"
	OpGet    = "get"
	OpUpdate = "update"
	OpModify = "modify" // read-modify-write: a get, then an update with If-Match
	OpDelete = "delete"
	OpCount  = "count"
	OpList   = "list"
)

// maxPageSize is the largest page that a list requests, as in YCSB E.
const maxPageSize = 100

// Operation is one action of a client.
type Operation struct {
	Number uint64 // unique within a run, and embedded in the value that the operation writes
	Kind   string
	Key    uint64 // the number of the user that the operation addresses; see MakeUser
	User   User   // create: the complete user; update: the ID and the changed fields; get and delete: the ID
	Offset uint64 // list: the position among all users, as a fraction of 2^64
	Limit  uint64 // list: the page size
}

// Workload defines a sequence of operations. The same settings always produce the same sequence.
type Workload struct {
	Seed    uint64 // the random seed that generates the operations
	Users   uint64 // the random seed that generates the users
	Records uint64 // the load phase creates users 0 to Records-1
	Mix     Mix
	Keys    string // key distribution: uniform, zipfian or latest
	Zipf    Zipf
	Size    int    // minimum length of a name, in bytes
	First   uint64 // the Operation.Number that the sequence starts at
	Numbers uint64 // an offset to Operation.Number in the run phase, so that runs sharing users write distinct values
	Fresh   bool   // never create a user that may already exist
}

// Prepare completes a workload. If no key distribution is set, it uses that of the mix. It also precomputes the Zipf
// distribution if that is needed.
func Prepare(w Workload) Workload {
	if w.Keys == "" {
		w.Keys = w.Mix.Keys
	}
	if w.Keys != "uniform" {
		w.Zipf = newZipf(w.Records)
	}
	return w
}

// LoadOperation returns operation i of the load phase, which creates user i. Its unused argument and result make it
// interchangeable with RunOperation.
func LoadOperation(w Workload, i, _ uint64) (Operation, uint64) {
	op := Operation{Number: w.First + i, Kind: OpCreate, Key: i, User: MakeUser(w.Users, i)}
	op.User.Name = uniqueName(w, op.User.Name, op.Number)
	return op, 0
}

// RunOperation returns operation i of the run phase. created counts the new users that earlier operations of the phase
// added; the second result is that count after this operation.
func RunOperation(w Workload, i, created uint64) (Operation, uint64) {
	base := hash(w.Seed*golden64+i+1) + w.First*golden64
	op := Operation{Number: w.Numbers + w.First + i, Kind: chooseKind(w.Mix, hash(base+golden64)%100)}
	random := hash(base - golden64)
	users := w.Records + created

	switch op.Kind {
	case OpCount:
		return op, created
	case OpList:
		op.Offset = chooseKey(w, random, users) * (math.MaxUint64 / users)
		op.Limit = 1 + hash(random)%maxPageSize
		return op, created
	case OpCreate:
		if random%4 == 0 && w.Mix.Keys == "uniform" && !w.Fresh {
			op.Key = hash(random) % users // recreates a deleted user, or conflicts with an existing one
		} else {
			op.Key = users
			created++
		}
	case OpDelete:
		op.Key = random % users // choose uniformly; a skewed choice would soon delete all the popular users
	default:
		op.Key = chooseKey(w, random, users)
	}

	user := MakeUser(w.Users, op.Key)
	op.User.ID = user.ID

	switch op.Kind {
	case OpCreate:
		op.User = user
		op.User.Name = uniqueName(w, user.Name, op.Number)
	case OpUpdate, OpModify:
		if (random>>8)%3 == 0 {
			op.User.Email = strconv.FormatUint(op.Number, 10) + "." + user.Email
			op.User.Group = int64(1 + (random>>16)%1000)
		} else {
			op.User.Name = uniqueName(w, user.Name, op.Number)
		}
	}

	return op, created
}

// uniqueName appends an operation's number to a name, so that each value read can be traced to its write. It pads the
// result to w.Size.
func uniqueName(w Workload, name string, number uint64) string {
	name = fmt.Sprintf("%s #%d", name, number)
	padding := max(0, w.Size-len(name))
	return name + strings.Repeat("x", padding)
}

// chooseKey maps a random number to a key from 0 to users-1, following the workload's key distribution.
func chooseKey(w Workload, random, users uint64) uint64 {
	switch w.Keys {
	case "zipfian": // hash the rank, to spread the hot keys over the key space
		return hash(rank(w.Zipf, random)+w.Users) % w.Records
	case "latest":
		return users - 1 - min(users-1, rank(w.Zipf, random))
	}
	return random % users
}
