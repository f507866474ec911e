package fields

import (
	"cmp"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strings"

	"tandem/cli/userfile/members"
	"tandem/cli/userfile/systems"
	"tandem/shard/attributes"
)

// otherMembers returns the members that the rules add to the attributes. It records in user what is left out.
func otherMembers(user *Object, record []members.Member, l *Layout, rules Rules, isRow bool) (others []members.Member) {
	// A list in which --map finds the email is not what Tandem calls attributes.
	if column := l.Columns[Attributes]; column == l.Columns[Email] && user.Values[Attributes].Kind() == '[' {
		user.Values[Attributes] = nil
		user.uses[column] = unused
	}

	nested := map[int][]string{} // the paths that lead into objects, by position in others
	for i, member := range record {
		path, kind := l.paths[i], l.Types[i]
		left := len(record) - i // room for all remaining members saves allocations

		member.Name = cmp.Or(l.spellings[i], member.Name)
		if path != nil && rules.KeepOthers {
			member.Name = path[0]
		}
		isAttribute := rules.KeepOthers && !l.omitted[i] && user.uses[i] != taken
		if isRow && isAttribute {
			addColumn(user, member.Name, path, kind, left)
		}

		switch {
		case l.omitted[i]:
			user.Omitted = append(user.Omitted, record[i].Name)
			if path != nil && IsAmong(rules.Omit, path[0]) {
				user.Omitted = append(user.Omitted, path[0])
			}
			continue
		case user.uses[i] == taken || isMeta(member):
			continue
		case !rules.KeepOthers || l.System.OnlyHash:
			isPart := (i == l.parts.first || i == l.parts.last) && !l.System.OnlyHash
			if user.uses[i] == unused && isPart {
				user.NameParts = append(user.NameParts, member.Name)
			} else if user.uses[i] == unused {
				user.Ignored = append(user.Ignored, member.Name)
			}
			continue
		case members.IsEmpty(member.Value) && (isRow || slices.Contains(l.System.Private, member.Name)):
			user.Cleared = append(slices.Grow(user.Cleared, left), member.Name)
			continue
		}

		// The member becomes an attribute, with the type that its system or --type gives it.
		member.Value = systems.Typed(l.System, member)
		if isRow && isNull(member.Value) {
			user.Null = members.Text(member.Value)
		} else if kind == "" && member.Value.Kind() == record[i].Value.Kind() {
			user.uses[i] = verbatim
		}
		if kind != "" {
			if value, assumesUTC, err := Cast(member.Value, kind, rules); err != nil {
				user.Invalid = cmp.Or(user.Invalid, fmt.Errorf("%.40q: %w", record[i].Name, err))
			} else {
				member.Value = value
				user.AssumesUTC = user.AssumesUTC || assumesUTC
			}
		}

		if len(path) > 1 {
			nested[len(others)] = path
		}
		others = append(slices.Grow(others, left), member)
	}

	if len(nested) == 0 {
		return others
	}
	return members.Nest(others, nested)
}

// addColumn lists a row's attribute as untyped if it has no kind from --type, and as nested if its path leads into an
// object. A nil path stands for the name. left is the most columns that may yet be added.
func addColumn(user *Object, name string, path []string, kind string, left int) {
	if len(path) > 1 {
		user.NestedColumns = append(user.NestedColumns, path)
	}
	if kind != "" {
		return
	}

	if path == nil {
		path = []string{name}
	}
	user.UntypedColumns = append(slices.Grow(user.UntypedColumns, left), path)
}

// Untyped returns the texts and objects of a record that became a user's attributes unchanged.
func Untyped(user *Object) (untyped []members.Member) {
	for i, member := range user.record {
		kind := member.Value.Kind()
		if user.uses[i] == verbatim && (kind == '"' || kind == '{') && !members.IsEmpty(member.Value) {
			untyped = append(untyped, member)
		}
	}
	return untyped
}

// Credentials returns the private attributes that an import from a system writes.
func Credentials(system systems.System, omit []string) []string {
	return slices.DeleteFunc(slices.Clone(systems.PrivateKeys(system)), func(key string) bool {
		return IsAmong(omit, key)
	})
}

// addPassword adds the hash that a system has for a user.
func addPassword(user *Object, others []members.Member, l *Layout, rules Rules) ([]members.Member, error) {
	if !user.Found[hash] {
		return others, nil
	}
	if IsAmong(rules.Omit, systems.PasswordKey) {
		user.Omitted = append(user.Omitted, systems.PasswordKey)
		return others, nil
	}

	text := members.Text(user.Values[hash])
	if text != "" && systems.IsPlaceholder(text) {
		user.IsWithheld = true
		return others, nil
	}

	password, err := systems.Password(l.System, text, members.Text(user.Values[hashDetail]))
	if password == "" {
		user.Cleared = append(user.Cleared, systems.PasswordKey)
		return others, err
	}
	user.HasPassword, user.HasBadHash = true, !systems.IsWellFormed(password)
	user.IsUnhashed = user.HasBadHash && strings.HasSuffix(password, "$"+text) && !members.IsSecretValue(user.Values[hash])

	return append(others, members.Member{Name: systems.PasswordKey, Value: members.Quote(password)}), nil
}

// setAttributes adds others to a user's own attributes, and brings them into normal form. If the result is invalid,
// the user gets both as they came, so that its rejected line loses nothing.
func setAttributes(user *Object, others []members.Member, rules Rules, isRow bool) error {
	own := user.Values[Attributes]
	if isRow {
		own = jsontext.Value(strings.TrimSpace(members.Text(own)))
	}
	user.unjoined = others

	text := ""
	var fault *attributes.Fault
	if len(own) > 0 {
		text, fault = attributes.Normalize(own)
	}
	if fault != nil && !own.IsValid() {
		return fmt.Errorf(`%w; write JSON with straight quotes, as in {"role":"admin"}`, *fault)
	}
	if fault != nil {
		return fault
	}

	if len(others) > 0 || rules.Omit != nil {
		var kept []members.Member
		for _, member := range members.Of([]byte(text)) {
			if user.Base == "" && IsAmong(rules.Omit, member.Name) { // in an edited row, that would remove it
				user.Omitted = append(user.Omitted, member.Name)
			} else {
				kept = append(kept, member)
			}
		}
		text, fault = attributes.Normalize(members.Object(append(kept, others...)))
	}

	switch {
	case fault != nil && fault.Reason == attributes.Repeated:
		return fmt.Errorf("%w: --attributes finds it twice, so rename that column or field", *fault)
	case fault != nil:
		return fault
	}

	user.Values[Attributes], user.unjoined = nil, nil
	if attributes.Whole(text) != "" {
		user.Values[Attributes] = jsontext.Value(text)
	}

	return nil
}
