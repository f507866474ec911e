package workload

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"tandem/shard/attributes"
)

// The attributes that a Change is about.
const (
	creditsKey = "credits"
	rolesKey   = "roles"

	CreditsField = "attributes." + creditsKey
	RolesField   = "attributes." + rolesKey
)

// maxAmount bounds an increment and a new user's credits alike, so that many conditions fail. Amounts differ, so that
// an increment without a response seldom explains another one that has counted twice.
const maxAmount = 100

// spenders is the number of concurrent writes of an OpSpend.
const spenders = 3

// Change is the part of an update or a delete that depends on what is stored. Its zero fields do nothing.
type Change struct {
	Needs       int64  // the condition: the user has at least this many credits
	Credits     int64  // the increment
	Add, Remove string // two different roles
}

// Spenders returns the concurrent writes that an OpSpend consists of.
func Spenders(w Workload, spend Operation) (writes []Operation) {
	for i := range uint64(spenders) {
		random := hash(hash(w.Seed+spend.Number*golden64) + i)
		op := spend
		op.Kind, op.Change = OpUpdate, MakeChange(random)

		switch roll := hash(random) % 16; {
		case roll == 0:
			op.Kind, op.Change = OpDelete, Change{Needs: maxAmount / 2}
		case roll < 8: // with an ordinary update, as one atomic write
			op.User.Name = uniqueName(w, fmt.Sprint("Spender ", i), spend.Number)
		}
		writes = append(writes, op)
	}
	return writes
}

// MakeChange returns a deposit, a payment that needs enough credits, or an exchange of roles that may need some. Each
// writes only one attribute, because the order of two new keys is the server's choice.
func MakeChange(random uint64) Change {
	amount := int64(1 + (random>>8)%maxAmount)
	roles := []string{"editor", "billing", "trial", "editor"}[(random>>32)%3:]

	switch random % 8 {
	case 0, 1, 2:
		return Change{Credits: amount}
	case 3, 4, 5:
		return Change{Needs: amount, Credits: -amount}
	case 6:
		return Change{Needs: amount, Add: roles[0], Remove: roles[1]}
	}
	return Change{Add: roles[0], Remove: roles[1]}
}

// withCredits gives a new user credits and a repeated role, unless it has no attributes.
func withCredits(u User, number uint64) User {
	if u.Attributes != "" {
		patch := fmt.Sprintf(`{%q:%d,%q:["trial","member","trial"]}`, creditsKey, hash(number)%maxAmount, rolesKey)
		u.Attributes = attributes.Merge(u.Attributes, patch)
	}
	return u
}

// Filter returns a change's condition in the query language, or "".
func Filter(c Change) string {
	if c.Needs == 0 {
		return ""
	}
	return fmt.Sprint(CreditsField, ">=", c.Needs)
}

// Holds reports whether a user meets a change's condition.
func Holds(c Change, u User) bool { return c.Needs == 0 || creditsOf(u) >= c.Needs }

// creditsOf returns 0 for a user without credits.
func creditsOf(u User) int64 {
	credits, _ := strconv.ParseInt(attributes.Get(u.Attributes, creditsKey), 10, 64)
	return credits
}

// Update is Merge with a change. It does not share the server's code for changes, which it is there to check.
func Update(u, fields User, c Change) User {
	u = Merge(u, fields)
	if c.Credits != 0 {
		u.Attributes = attributes.Merge(u.Attributes, fmt.Sprintf(`{%q:%d}`, creditsKey, creditsOf(u)+c.Credits))
	}
	if c.Add == "" {
		return u
	}

	var roles []string
	_ = json.Unmarshal([]byte(attributes.Get(u.Attributes, rolesKey)), &roles) // fails for a user without roles
	roles = slices.DeleteFunc(roles, func(role string) bool { return role == c.Remove })
	if !slices.Contains(roles, c.Add) {
		roles = append(roles, c.Add)
	}

	patch, _ := json.Marshal(map[string][]string{rolesKey: roles}) // strings always encode
	u.Attributes = attributes.Merge(u.Attributes, string(patch))
	return u
}
