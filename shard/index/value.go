package index

import (
	"strconv"
	"strings"

	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/shard/search"
)

// ValueOf returns what a user has in the field of the index with a valid name.
//
// The path of a nested attribute may pass through arrays. An order then sees no value, and operators see the members at
// its end. To every operator that an index serves, that is like an array of them:
//
//	{"a":{"b":1}}                     attributes.a.b is 1
//	{"a":[{"b":1},{"b":[2,3]},{}]}    attributes.a.b is [1,2,3]
func ValueOf(name string, user *shard.Record) search.FieldValue {
	value := "null"

	switch path, isAttribute := strings.CutPrefix(name, shard.AttributePrefix); {
	case name == "email":
		return search.FieldValue{Number: int64(shard.EmailHash(user.Email))}
	case name == "group":
		return search.FieldValue{Number: user.Group}
	case name == "name":
		value = search.Quote(user.Name)
	case name == "created" && user.Created != 0:
		value = strconv.FormatInt(user.Created, 10)
	case name == "updated" && user.Updated != 0:
		value = strconv.FormatInt(user.Updated, 10)
	case isAttribute:
		top, below, isNested := strings.Cut(path, ".")
		member := search.FromKey(user.Attributes, `"`+top+`":`) // the keys in a valid name need no escapes
		if member == "" {
			break
		}
		if !isNested {
			value, _ = attributes.Next(member)
			break
		}

		keys := strings.Split(`"`+strings.ReplaceAll(below, ".", `":."`)+`":`, ".") // each as JSON, with its colon
		plain, _ := search.AppendValues(make([]string, 0, 1), member, keys, search.NoArrays)
		if len(plain) > 0 {
			value = plain[0]
			break
		}
		members, _ := search.AppendValues(make([]string, 0, 8), member, keys, search.AllArrays)
		if len(members) > 0 {
			value = "[" + strings.Join(members, ",") + "]"
		}
	}

	return search.FieldValue{JSON: value}
}
