package fields

import (
	"cmp"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/cli/moment"
	"tandem/cli/userfile/members"
	"tandem/shard"
	"tandem/wire"
)

// Where an export has what is not the user's own data: the member of a JSON object, and the columns of a table. The
// columns are not simply "created" and "updated", so that another program's columns of those names can become
// attributes.
const (
	MetaName     = "meta"
	CreatedTitle = MetaName + ".created"
	UpdatedTitle = MetaName + ".updated"
	BaseTitle    = MetaName + ".base"
	PrivateName  = "private"
	PrivateTitle = MetaName + "." + PrivateName
)

// isMeta reports whether a column or member has what a cluster recorded about a user. Other programs have members
// named meta too, with other content.
func isMeta(member members.Member) bool {
	if member.Name != MetaName {
		return strings.EqualFold(member.Name, CreatedTitle) || strings.EqualFold(member.Name, UpdatedTitle) ||
			strings.EqualFold(member.Name, PrivateTitle) || member.Name == MetaName+".etag"
	}

	isForeign := func(m members.Member) bool {
		listsKeys := m.Name == PrivateName && m.Value.Kind() == '['
		return m.Name != "etag" && m.Name != "created" && m.Name != "updated" && !listsKeys
	}
	return member.Value.Kind() == '{' && !slices.ContainsFunc(members.Of(member.Value), isForeign)
}

// PrivateKeys returns the attributes that were private where a record was exported. Omitting the meta does not make
// them public.
func PrivateKeys(record []members.Member, l *Layout) (keys []string, err error) {
	for _, column := range l.metas {
		list := record[column].Value
		isObject := record[column].Name == MetaName
		if isObject {
			list = members.At(list, PrivateName)
		}

		var more []string
		switch {
		case members.IsEmpty(list):
		case json.Unmarshal([]byte(members.Text(list)), &more) == nil:
			keys = append(keys, more...)
		case !isObject: // another program's meta may have anything
			err = errors.New(PrivateTitle + `: expected the keys of the private attributes, such as ["password"]`)
		}
	}

	return keys, err
}

// CanBePrivate reports whether a key has the form that a private attribute needs.
func CanBePrivate(key string) bool { return shard.CheckPrivate(key) == nil }

// UnreadCreated returns the title of a column that seems to have a user's creation time but is not read as that, or "".
func UnreadCreated(user *Object, l *Layout) string {
	if l.created == nil || l.omitted[l.created[0]] || user.Filled[Created] {
		return ""
	}

	member := user.record[l.created[0]]
	at, _, err := Cast(member.Value, Time, Rules{})
	if err != nil { // it may only be ambiguous
		at, _, _ = Cast(member.Value, Time, Rules{DateOrder: moment.DayFirst})
	}
	if at.Kind() != '"' {
		return ""
	}

	return member.Name
}

// setCreated parses a user's creation time. An empty one is unknown.
func setCreated(user *Object, l *Layout, rules Rules) error {
	text := strings.TrimSpace(members.Text(user.Values[Created]))
	user.Values[Created] = nil
	if l.wanted[Created] == CreatedTitle && l.Columns[Created] >= 0 { // the meta omits an unknown time
		user.Found[Created] = true
	}
	if !rules.KeepCreated || text == "" {
		return nil
	}

	at, err := moment.ParseWritten(text, cmp.Or(rules.Zone, time.UTC), rules.DateOrder)
	lacksZone := at.Local && rules.Zone == nil
	switch ms := at.Time.UnixMilli(); {
	case err != nil:
	case lacksZone && !l.System.InUTC:
		err = errors.New("the time has no zone; give one with --time-zone, such as UTC or Europe/Berlin")
	case ms < 1 || ms > shard.MaxTime:
		err = errors.New("expected a time later than the start of 1970")
	default:
		user.Created, user.AssumesUTC = wire.FormatTime(ms), user.AssumesUTC || lacksZone
	}

	quoted := members.Quote(cmp.Or(user.Created, text))
	user.Values[Created] = members.Object([]members.Member{{Name: "created", Value: quoted}})
	if err != nil {
		return fmt.Errorf("created: %w; found %.40q", err, text)
	}

	return nil
}
