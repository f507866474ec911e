// Package lookup finds the stored users that have the emails, or the values of a unique attribute, of a file's users.
package lookup

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"tandem/cli/userfile/members"
	"tandem/client/httpapi"
	"tandem/internal/shell"
	"tandem/shard"
	"tandem/shard/unique"
	"tandem/wire/api"
)

// These limits leave room in a filter for the field, the group and the operators.
const (
	MaxValueBytes = 1024 // as JSON
	maxListBytes  = 1800
	maxListValues = 90
)

const parallelQueries = 4

// Field is a field that identifies users, and how a cluster finds its values.
type Field struct {
	Name     string
	PerGroup bool
	Scans    bool // it has neither a constraint nor an index

	constraint string // the name of one that compares values like the cluster
	usesIndex  bool
	gateway    httpapi.Client
}

// Value is a user's value of a Field. It is zero if the user has no such text.
type Value struct {
	Text  string
	Key   string // equal for the values that the cluster takes for equal
	group int64  // 0 unless the field is unique per group
}

// Holder is a stored user that has a value, in its own spelling.
type Holder struct{ ID, Text string }

// Open asks a cluster about a field. It fails if the field cannot identify users.
func Open(gateway httpapi.Client, name string) (Field, error) {
	if shard.CheckField(name) != nil {
		return Field{}, errors.New("expected email, or a unique attribute such as attributes.username")
	}
	constraints, err := httpapi.ReadUniqueFields(gateway)
	if err != nil {
		return Field{}, err
	}

	f := Field{Name: name, constraint: name, gateway: gateway}
	key, isAttribute := strings.CutPrefix(name, shard.AttributePrefix)
	oldest := slices.IndexFunc(constraints, func(c string) bool { return shard.FieldOf(c) == name })
	switch {
	case oldest >= 0 && shard.HasOption(constraints[oldest], shard.Each):
		return Field{}, errors.New("the attribute is an array, whose elements could belong to several users; choose a " +
			"field with one value")
	case oldest >= 0:
		f.constraint = constraints[oldest]
		f.PerGroup = shard.HasOption(f.constraint, shard.PerGroup)
	case isAttribute:
		return Field{}, fmt.Errorf("the attribute is not unique; check its spelling, or run `tandem index create %s "+
			"--unique`", shell.Word(name))
	default:
		_, unserved := httpapi.ListUsers(gateway, url.Values{name: {"@"}, "limit": {"1"}})
		f.usesIndex, f.Scans = unserved == nil, unserved != nil
	}

	private, err := httpapi.PrivateKeys(gateway)
	if isAttribute && slices.Contains(private, key) {
		f.gateway = httpapi.WithPrivate(gateway)
	}

	return f, err
}

// ValueOf returns a user's value.
func ValueOf(f Field, user api.User) Value {
	v := Value{Text: user.Email}
	if key, isAttribute := strings.CutPrefix(f.Name, shard.AttributePrefix); isAttribute {
		value := members.At(user.Attributes, key)
		if value.Kind() != '"' {
			return Value{}
		}
		v.Text = members.Text(value)
	}
	if v.Text == "" {
		return Value{}
	}

	if f.PerGroup {
		v.group = user.Group
	}
	v.Key = unique.Canonical(f.constraint, v.Text, v.group)

	return v
}

// Holders returns up to two users for each value, by Value.Key.
func Holders(f Field, values []Value) (map[string][]Holder, error) {
	queries := queriesFor(f, values)
	results := make([]map[string][]Holder, len(queries))

	var running errgroup.Group
	width := parallelQueries
	if f.Scans {
		width = 1 // a gateway runs few scans at once, and applications need them too
	}
	for i, query := range queries {
		running.Go(func() (err error) {
			results[i], err = readHolders(f, query)
			return err
		})
		if (i+1)%width == 0 && running.Wait() != nil {
			break
		}
	}
	err := running.Wait()

	all := map[string][]Holder{}
	for _, found := range results {
		maps.Copy(all, found)
	}

	return all, err
}

// queriesFor returns queries that together select the users with some values. An index serves only one value at a time.
func queriesFor(f Field, values []Value) (queries []url.Values) {
	byGroup := map[int64][]string{}
	for _, v := range values {
		if f.usesIndex {
			queries = append(queries, url.Values{f.Name: {v.Text}, "limit": {"2"}})
		} else {
			byGroup[v.group] = append(byGroup[v.group], string(members.Quote(v.Text)))
		}
	}

	path := f.Name
	if key, isAttribute := strings.CutPrefix(path, shard.AttributePrefix); isAttribute {
		path = shard.AttributePrefix + string(members.Quote(key))
	}

	for group, texts := range byGroup {
		for len(texts) > 0 {
			list, n := texts[0], 1
			for ; n < min(len(texts), maxListValues) && len(list)+len(texts[n]) < maxListBytes; n++ {
				list += " OR " + texts[n]
			}
			texts = texts[n:]

			filter := path + "=(" + list + ")"
			if f.PerGroup {
				filter += fmt.Sprint(" AND group=", group)
			}
			// A value with a * or a % is no mistake here.
			queries = append(queries, url.Values{"filter": {filter}, "strict": {"false"}, "limit": {"1000"}})
		}
	}

	return queries
}

func readHolders(f Field, query url.Values) (map[string][]Holder, error) {
	found := map[string][]Holder{}

	for {
		users, next, err := httpapi.ReadUsers(f.gateway, query)
		for _, user := range users {
			if v := ValueOf(f, user); len(found[v.Key]) < 2 {
				found[v.Key] = append(found[v.Key], Holder{user.ID, v.Text})
			}
		}
		if next == "" || (f.usesIndex && len(users) > 1) {
			return found, err
		}
		query.Set("after", next)
	}
}
