package workload

import (
	"fmt"
	"hash/fnv"
	"strings"

	"github.com/google/uuid"

	"tandem/shard/attributes"
)

// User is a user record as it appears in the REST API.
type User struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	Email string `json:"email"`
	Group int64  `json:"group"`

	// Attributes is a JSON object in normal form, or "". In an update it is a merge patch. As a string it keeps users
	// comparable, but needs target.JSONUser to be encoded.
	Attributes string `json:"-"`
}

// Generated names and emails are built from these lists. Editing a list changes the users of every seed.
var (
	firstNames = strings.Fields("Ada Alan Amina Barbara Björn Carlos Chen Dana Edsger Fatima Grace Hedy Ines Jamal " +
		"Karen Leslie Maria Niklaus Olga Priya Quentin Radia Sofia Tim Uma Viktor Wanda Xin Yusuf Zoë Łukasz Frances")
	lastNames = strings.Fields("Allen Bartik Cerf Dijkstra Estrin Feinler Goldberg Hopper Iverson Johnson Kay " +
		"Lamport Liskov Lovelace McCarthy Naur Ousterhout Perlman Quine Ritchie Shannon Thompson Turing Ullman " +
		"Vaughan Wing Xu Yao Zuse Hamilton")
	domains   = strings.Fields("example.org example.com example.net mail.example.org post.example.com")
	syllables = strings.Fields("a al an ar ba ber bo ca chi cz da den do e el en fa fi ga gu ha her i in ja jo ka ki " +
		"ko la le li lu ma mi mo mü na ne ng o ov pa pe qu ra ré ri ro sa sch si son st ta th ti u va vi wa x y zu")
)

// Groups is the number of groups of generated users, which are numbered from 0.
const Groups = 1000

// golden64 is 2^64 divided by the golden ratio. Its multiples are spread evenly over the 64-bit integers.
const golden64 = 0x9e3779b97f4a7c15

// hash is the finalizer of splitmix64: every bit of the result depends on every bit of x.
func hash(x uint64) uint64 {
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}

// MakeUser returns user number i of the sequence that seed generates. The result is deterministic, and distinct numbers
// have distinct IDs and emails.
func MakeUser(seed, i uint64) User {
	// Two independent hashes leave 122 bits after the UUID's version and variant are set, enough to avoid collisions.
	base := hash(seed*golden64 + golden64)
	high := hash(base + i)
	low := hash(^base + i*golden64)

	var id uuid.UUID
	for k := range 8 {
		id[k] = byte(high >> (8 * k))
		id[8+k] = byte(low >> (8 * k))
	}
	id[6] = id[6]&0x0f | 0x40 // version 4
	id[8] = id[8]&0x3f | 0x80 // RFC 4122 variant

	random := hash(high + golden64)
	first := firstNames[random%uint64(len(firstNames))]
	last := lastNames[(random>>16)%uint64(len(lastNames))]
	domain := domains[(random>>32)%uint64(len(domains))]

	return User{
		ID:    id.String(),
		Name:  first + " " + last,
		Email: fmt.Sprintf("%s.%s.%d@%s", strings.ToLower(first), strings.ToLower(last), i, domain),
		Group: int64((random >> 40) % Groups),
	}
}

// WithVariedName gives a user of MakeUser a name that hardly any other has, also in its email. MakeUser's own names
// repeat, and so compress far better than those of real people.
func WithVariedName(u User) User {
	first := makeName(hash(seedOf(u)), 2)
	last := makeName(hash(^seedOf(u)), 3)
	numberAndDomain := strings.SplitN(u.Email, ".", 3)[2]

	u.Name = first + " " + last
	u.Email = strings.ToLower(first+"."+last+".") + numberAndDomain
	return u
}

// makeName returns a capitalized word with the given number of random syllables, or one more.
func makeName(random, length uint64) (name string) {
	for i := range length + random%2 {
		name += syllables[hash(random+i)%uint64(len(syllables))]
	}
	return strings.ToUpper(name[:1]) + name[1:]
}

// seedOf returns a random seed that depends only on a user's id.
func seedOf(u User) uint64 {
	id := fnv.New64a()
	_, _ = id.Write([]byte(u.ID))
	return id.Sum64()
}

// Merge applies a partial update to a user: each non-zero field of fields, except the ID, replaces that field of u.
// The attributes are merged.
func Merge(u, fields User) User {
	if fields.Name != "" {
		u.Name = fields.Name
	}
	if fields.Email != "" {
		u.Email = fields.Email
	}
	if fields.Group != 0 {
		u.Group = fields.Group
	}
	u.Attributes = attributes.Merge(u.Attributes, fields.Attributes)
	return u
}

// UsersText returns "1 user", "2 users" and so on.
func UsersText[N int | uint64](n N) string {
	if n == 1 {
		return "1 user"
	}
	return fmt.Sprintf("%d users", n)
}
