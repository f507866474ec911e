package userfile

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"slices"
	"strings"

	"tandem/cli/userfile/fields"
	"tandem/cli/userfile/members"
	"tandem/cli/userfile/systems"
	"tandem/internal/shell"
)

// findSecrets sets the secrets of an entry: what --private, its system or its export says is private, and what looks
// so.
func findSecrets(r reading, scanner *members.Scanner, e *entry) {
	user := &e.user
	exported, err := fields.PrivateKeys(e.all, e.layout)
	user.Invalid = cmp.Or(user.Invalid, err)

	keys := slices.Concat(fields.Credentials(e.layout.System, r.Omit), exported, chosenKeys(r, user))
	for i := range keys {
		e.Secrets = append(e.Secrets, members.Secret{Path: keys[i : i+1], Kind: members.Evident})
	}
	e.Secrets = append(e.Secrets, members.Secrets(scanner, user.Values[fields.Attributes])...)
	if user.IsUnhashed {
		e.Secrets = append(e.Secrets, members.Secret{Path: []string{systems.PasswordKey}, Kind: members.ClearPassword})
	}

	isPublic := func(secret members.Secret) bool {
		return fields.IsAmong(r.Public, secret.Path[0]) && !fields.IsAmong(r.Private, secret.Path[0])
	}
	for i, secret := range e.Secrets {
		switch {
		case !members.IsPassword(secret), secret.Kind == members.LikelyPassword && isPublic(secret):
		case !r.AllowClearPasswords:
			e.passwords = append(e.passwords, secret)
		case len(secret.Path) == 1: // the flag does not say that a whole object is secret
			e.Secrets[i].Kind = members.Evident
		}
	}

	e.Secrets = slices.DeleteFunc(e.Secrets, isPublic)
	for _, secret := range e.Secrets {
		if secret.Kind == members.Evident && !fields.CanBePrivate(secret.Path[0]) {
			renameSecret(r, e, secret.Path[0])
		}
	}

	for field := fields.Name; field < fields.Group; field++ {
		if members.IsSecretValue(user.Values[field]) {
			user.Invalid = cmp.Or(user.Invalid, fmt.Errorf("%s: this is a password hash or a key, and a field cannot be "+
				"private; check the order of the values", fields.Names[field]))
		}
	}
}

// MayHavePassword reports whether the text of a line seems to have a password that is not recognizably hashed.
func MayHavePassword(text jsontext.Value) bool {
	if !text.IsValid() {
		return members.NamesPassword(string(text))
	}
	return slices.ContainsFunc(members.Secrets(new(members.Scanner), text), members.IsPassword)
}

// refusePasswords returns the reason for rejecting a line that has some passwords.
func refusePasswords(passwords []members.Secret) error {
	var paths, keys, ambiguous []string
	for _, secret := range passwords {
		paths = append(paths, fmt.Sprintf("%.60q", strings.Join(secret.Path, ".")))
		keys = append(keys, ListItem(secret.Path[0]))
		if secret.Kind == members.LikelyPassword {
			ambiguous = append(ambiguous, ListItem(secret.Path[0]))
		}
	}
	list := func(all []string) string { return strings.Join(slices.Compact(all), ",") }

	remedy := ""
	if ambiguous != nil {
		remedy = "if it is no password, add --public " + shell.Word(list(ambiguous)) + "; "
	}

	return fmt.Errorf("%s: not recognizably hashed; %sif it is a hash, keep it with --allow-clear-passwords; "+
		"otherwise hash it, or add --omit %s", list(paths), remedy, shell.Word(list(keys)))
}

// chosenKeys returns those of a user's attributes that --private names.
func chosenKeys(r reading, user *fields.Object) (keys []string) {
	if r.Private == nil {
		return nil
	}

	for _, member := range members.Of(user.Values[fields.Attributes]) {
		if fields.IsAmong(r.Private, member.Name) {
			keys = append(keys, member.Name)
			r.noted[topic{"private", strings.ToLower(member.Name)}] = true
		}
	}
	return keys
}

// renameSecret gives a column such as "Password Hash" a key that can be private. A key within a record's own attributes
// may be one that an application reads, so that takes --private.
func renameSecret(r reading, e *entry, title string) {
	key := strings.ReplaceAll(members.Words(title), " ", "_")
	all := members.Of(e.user.Values[fields.Attributes])
	at := members.Index(all, title)
	mayRename := members.Index(e.all, title) >= 0 || fields.IsAmong(r.Private, title)
	isKeyUsable := fields.CanBePrivate(key) && members.Index(all, key) < 0
	if at < 0 || !mayRename || !isKeyUsable {
		return
	}

	all[at].Name = key
	e.user.Values[fields.Attributes] = members.Object(all)
	for i, secret := range e.Secrets {
		if secret.Path[0] == title {
			secret.Path[0], e.Secrets[i].Title = key, title
		}
	}
	if unnoted(r, "renamed", title) != nil {
		r.Note(fmt.Sprintf("storing the secrets in %.80q as the attribute %s, since that title cannot be private", title, key))
	}
}

// ListItem returns a key as an item of the lists that --omit, --private and --public take.
func ListItem(key string) string { return strings.ReplaceAll(key, ",", `\,`) }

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
