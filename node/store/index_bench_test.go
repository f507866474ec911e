package store

import (
	"fmt"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/shard/index"
)

// BenchmarkIndexedWrite measures what indexes add to one write on a leader: from the two users to the WAL's records.
func BenchmarkIndexedWrite(b *testing.B) {
	var orgs []string
	for i := range 30 {
		orgs = append(orgs, fmt.Sprintf(`"org-%d":"member"`, 1000+i))
	}
	ada := shard.Record{ID: "0b9c1f0e-6f3a-4d55-9d0c-3a1f5e7b2c44", Name: "Ada", Email: "ada@example.org", Group: 7,
		Created: 1, Attributes: `{"plan":"free","orgs":{` + strings.Join(orgs, ",") + `},"locale":"en"}`}
	with := func(old, now string) shard.Record {
		user := ada
		user.Attributes = strings.Replace(user.Attributes, old, now, 1)
		return user
	}
	moved := ada
	moved.Email, moved.Group = "ada@example.com", 8

	const emailAndGroup = 1<<shard.NumIndexes - 1
	builtIn := index.Enable(emailAndGroup, index.Fields{})
	scalars := index.Enable(0, index.Fields{shard.NumIndexes: "name", "created", "attributes.plan", "attributes.locale"})
	members := index.Enable(0, index.Fields{shard.NumIndexes: "attributes.orgs"})

	for _, c := range []struct {
		name    string
		enabled index.Enabled
		result  shard.Result
		after   shard.Record
	}{
		{"email and group/create", builtIn, shard.Created, ada},
		{"email and group/change", builtIn, shard.Updated, moved},
		{"email and group/keep", builtIn, shard.Updated, ada},
		{"four scalars/create", scalars, shard.Created, ada},
		{"four scalars/change one", scalars, shard.Updated, with("free", "paid")},
		{"30 memberships/create", members, shard.Created, ada},
		{"30 memberships/change a role", members, shard.Updated, with("member", "admin")},
		{"30 memberships/replace one", members, shard.Updated, with("org-1007", "org-2007")},
	} {
		b.Run(c.name, func(b *testing.B) {
			state := index.Emptied(index.State{}, c.enabled)
			entries := []shard.Entry{{Result: c.result, ID: ada.ID, Name: ada.Name, Email: c.after.Email, Group: c.after.Group,
				Created: ada.Created, Attributes: c.after.Attributes,
				Before: shard.Before{Known: true, EmailHash: shard.EmailHash(ada.Email), Group: ada.Group}}}
			needsReplaced := c.result != shard.Created && c.enabled != builtIn
			var changes []index.Change
			var part Part

			b.ReportAllocs()
			for b.Loop() {
				if needsReplaced {
					entries[0].Replaced = replacedBy(&c.enabled.Fields, &ada, &c.after, c.result)
				}
				state, changes = index.Maintain(state, testLayout, entries, changes[:0])
				part = WithIndexChanges(Part{Bytes: part.Bytes[:0]}, 1, changes)
			}
			b.ReportMetric(float64(len(part.Bytes)+len(entries[0].Replaced)), "stored-B/op")
		})
	}
}

// replacedBy returns the Replaced that a leader gives to a write.
func replacedBy(fields *index.Fields, old, user *shard.Record, result shard.Result) string {
	var before, after index.Values
	for i, name := range fields {
		before[i], after[i] = index.ValueOf(name, old), index.ValueOf(name, user)
	}

	return index.Replaced(fields, &before, &after, result)
}
