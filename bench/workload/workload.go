// Package workload generates users and operations. Both are pure functions of a seed and a sequence number, so a run
// can be repeated.
package workload

import (
	"fmt"
	"math"
	"slices"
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
	OpPatch  = "patch"  // concurrent updates of different attributes of one user; see Patches
	OpSpend  = "spend"  // concurrent increments and conditional writes of one user; see Spenders
	OpRace   = "race"   // concurrent writes and a lookup of one unique value; see Racers
	OpLookup = "lookup" // a read by a unique value; see Sought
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
	Change Change // update and delete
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

	Accounts bool // see AsAccount
	Distinct bool // share no email with the users of other seeds; a mix with OpRace implies it
	Options  bool // races expect emails that are unique per group, and usernames that ignore case
	Arrays   bool // races are for all four UniqueFields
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
	number := w.First + i
	return Operation{Number: number, Kind: OpCreate, Key: i, User: toCreate(w, userOf(w, i), number)}, 0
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

	user := userOf(w, op.Key)
	op.User.ID = user.ID

	switch op.Kind {
	case OpCreate:
		op.User = toCreate(w, user, op.Number)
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

// userOf returns the user with a key.
func userOf(w Workload, key uint64) User {
	u := MakeUser(w.Users, key)
	if w.Distinct || Has(w.Mix, OpRace) {
		u.Email = strconv.FormatUint(w.Users, 10) + "." + u.Email
	}
	return u
}

// toCreate returns a user as the operation with a number creates it.
func toCreate(w Workload, u User, number uint64) User {
	u.Name = uniqueName(w, u.Name, number)
	if Has(w.Mix, OpPatch) {
		u.Attributes = MakeAttributes(number)
	}
	if Has(w.Mix, OpSpend) {
		u = withCredits(u, number)
	}
	if w.Accounts {
		return AsAccount(u)
	}
	return u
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

// share is the percentage of a mix that one kind of operation makes up.
type share struct {
	kind    string
	percent uint64
}

// Mix is a weighted set of operations with a default distribution for choosing the users that they access.
type Mix struct {
	Description string
	Keys        string
	Shares      []share
}

// Mixes are the available mixes by name: general CRUD traffic and the YCSB core workloads. Only in a mix with OpPatch
// do small users have attributes. The map is read-only.
var Mixes = map[string]Mix{
	"crud": {"all operations", "uniform", []share{
		{OpGet, 55}, {OpUpdate, 20}, {OpCreate, 10}, {OpDelete, 8}, {OpCount, 3}, {OpList, 4},
	}},
	"attributes": {"all operations, with attributes", "uniform", []share{
		{OpGet, 55}, {OpUpdate, 10}, {OpPatch, 10}, {OpCreate, 10}, {OpDelete, 8}, {OpCount, 3}, {OpList, 4},
	}},
	"credits": {"all operations, with attributes, increments and conditions", "uniform", []share{
		{OpGet, 55}, {OpUpdate, 10}, {OpPatch, 5}, {OpSpend, 5}, {OpCreate, 10}, {OpDelete, 8}, {OpCount, 3}, {OpList, 4},
	}},
	"unique": {"all operations, with attributes, increments, conditions and races for unique values", "uniform", []share{
		{OpGet, 45}, {OpRace, 10}, {OpUpdate, 10}, {OpPatch, 5}, {OpSpend, 5},
		{OpCreate, 10}, {OpDelete, 8}, {OpCount, 3}, {OpList, 4},
	}},
	"a": {"YCSB A, half updates", "zipfian", []share{{OpGet, 50}, {OpUpdate, 50}}},
	"b": {"YCSB B, mostly reads", "zipfian", []share{{OpGet, 95}, {OpUpdate, 5}}},
	"c": {"YCSB C, reads only", "zipfian", []share{{OpGet, 100}}},
	"d": {"YCSB D, reads of recent users", "latest", []share{{OpGet, 95}, {OpCreate, 5}}},
	"e": {"YCSB E, short pages", "zipfian", []share{{OpList, 95}, {OpCreate, 5}}},
	"f": {"YCSB F, read-modify-write", "zipfian", []share{{OpGet, 50}, {OpModify, 50}}},
}

// Has reports whether a mix contains a kind of operation.
func Has(m Mix, kind string) bool {
	return slices.ContainsFunc(m.Shares, func(s share) bool { return s.kind == kind })
}

// chooseKind maps a number from 0 to 99 to a kind of operation, in proportion to the shares of the mix.
func chooseKind(m Mix, roll uint64) string {
	kind := OpGet
	for _, s := range m.Shares {
		kind = s.kind
		if roll < s.percent {
			break
		}
		roll -= s.percent
	}
	return kind
}

// theta is the skew of the Zipfian distribution. The value is YCSB's default.
const theta = 0.99

// Zipf is a Zipfian distribution over the ranks 0 to n-1. Like YCSB, it uses the method of Gray et al., "Quickly
// generating billion-record synthetic databases" (SIGMOD 1994).
type Zipf struct {
	n, zeta, alpha, eta float64
	zeta2               float64 // the sum of 1/k^theta for k = 1 and 2; zeta is the same sum for k = 1 to n
}

// newZipf precomputes the distribution over n ranks, in time proportional to n.
func newZipf(n uint64) Zipf {
	n = max(n, 2)
	z := Zipf{n: float64(n), alpha: 1 / (1 - theta), zeta2: 1 + math.Pow(0.5, theta)}

	for i := range n {
		z.zeta += 1 / math.Pow(float64(i+1), theta)
	}
	z.eta = (1 - math.Pow(2/z.n, 1-theta)) / (1 - z.zeta2/z.zeta)

	return z
}

// rank maps a uniformly distributed random number to a rank.
func rank(z Zipf, random uint64) uint64 {
	u := float64(random>>11) / (1 << 53)

	switch scaled := u * z.zeta; {
	case scaled < 1:
		return 0
	case scaled < z.zeta2:
		return 1
	}

	r := z.n * math.Pow(z.eta*u-z.eta+1, z.alpha)
	return min(uint64(r), uint64(z.n)-1)
}
