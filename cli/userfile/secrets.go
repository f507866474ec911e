package userfile

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"slices"

	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
)

// findSecrets sets the secrets of an entry: what its system or its export says is private, and what looks so.
func findSecrets(r reading, scanner *members.Scanner, e *entry) {
	user := &e.user
	exported, err := fields.PrivateKeys(e.all, e.layout)
	user.Invalid = cmp.Or(user.Invalid, err)

	keys := append(fields.Credentials(e.layout.System, r.Omit), exported...)
	for i := range keys {
		e.Secrets = append(e.Secrets, keys[i:i+1])
	}
	e.Secrets = append(e.Secrets, members.Secrets(scanner, user.Values[fields.Attributes])...)
	e.Secrets = slices.DeleteFunc(e.Secrets, func(path []string) bool { return fields.IsAmong(r.Public, path[0]) })

	for field := fields.Name; field < fields.Group; field++ {
		if members.IsSecretValue(user.Values[field]) {
			user.Invalid = cmp.Or(user.Invalid, fmt.Errorf("%s: this is a password hash or a key, and a field cannot be "+
				"private; check the order of the values", fields.Names[field]))
		}
	}
}

// AddPrivateKeys records in the meta of each user which attributes are private. So any part of an export tells an
// import, also after it was split or filtered.
func AddPrivateKeys(users []jsontext.Value, keys []string) {
	if len(keys) == 0 {
		return
	}
	list, _ := json.Marshal(keys) // they are valid UTF-8

	for i, user := range users {
		meta := append(members.Of(members.At(user, fields.MetaName)), members.Member{Name: fields.PrivateName, Value: list})
		all := slices.DeleteFunc(members.Of(user), func(m members.Member) bool { return m.Name == fields.MetaName })
		users[i] = members.Object(append(all, members.Member{Name: fields.MetaName, Value: members.Object(meta)}))
	}
}
