package workload

import (
	"fmt"
	"strings"

	"tandem/bench/callers/loop"
	"tandem/shard/attributes"
)

// roles is the number of values of the attribute role.
const roles = 40

// MakeAttributes returns the attributes that a user with a number is created with. Every fourth has none. They include
// what a careless copy would change: the order of keys, the digits of numbers, a null, and special characters.
func MakeAttributes(number uint64) string {
	if number%4 == 3 {
		return ""
	}
	return fmt.Sprintf(`{"role":"r%d","score":1.50,"big":9007199254740993,"note":"<Zoë> \"#%d\"","gone":null}`,
		hash(number)%roles, number)
}

// AsAccount gives a user the attributes of a realistic account, which depend only on its id.
func AsAccount(u User) User {
	seed := seedOf(u)
	account := loop.AppendAccount(make([]byte, 0, loop.AccountBytes), seed, int(seed%500))
	u.Attributes = attributes.Merge(string(account), u.Attributes)
	return u
}

// AddedBytes estimates by how much a workload's users exceed the smallest ones.
func AddedBytes(w Workload) int {
	if w.Accounts {
		return w.Size + loop.AccountBytes
	}
	return w.Size
}

// patchedKeys are the places that patches change, as formats for a value. Two share an object.
var patchedKeys = [...]string{`{"a":%s}`, `{"deep":{"b":%s}}`, `{"deep":{"c":%s}}`}

// Patches returns the updates that an OpPatch consists of. Each sets a different key to a unique value, or removes it.
// Rarely, one removes all of these keys instead.
func Patches(op Operation) (updates [len(patchedKeys)]Operation) {
	for i, format := range patchedKeys {
		update := op
		update.Kind = OpUpdate

		switch roll := hash(op.Number*golden64+uint64(i)) % 32; {
		case roll == 0:
			update.User.Attributes = `{"a":null,"deep":null}`
		case roll < 8:
			update.User.Attributes = fmt.Sprintf(format, "null")
		default:
			update.User.Attributes = fmt.Sprintf(format, fmt.Sprintf(`"#%d"`, op.Number))
		}
		updates[i] = update
	}
	return updates
}

// ShowsPatch reports whether a user has the unique value that an update wrote into its attributes. A removal has none.
func ShowsPatch(u, update User) bool {
	setsValue := update.Attributes != "" && !strings.Contains(update.Attributes, "null")
	return setsValue && attributes.Merge(u.Attributes, update.Attributes) == u.Attributes
}
