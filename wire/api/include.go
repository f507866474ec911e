package api

import (
	"encoding/json/jsontext"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"tandem/shard"
	"tandem/shard/attributes"
)

// Include says what a response has of each user. The zero value is the whole user, without its meta.
type Include struct {
	Meta    bool
	Private bool             // the request asks for the private attributes
	Omit    uint8            // the fields to leave out: HasID, shard.HasName, shard.HasEmail and shard.HasGroup
	Paths   attributes.Paths // the selected attributes; nil for all

	// These come from the cluster, not from the request.
	TagSuffix string   // see EntityTag
	Hidden    []string // the attributes to leave out, even if they are selected
}

// maxFieldsBytes limits the parameter fields.
const maxFieldsBytes = 4096

// keyPattern matches a key in a path. One that has punctuation or white space is a JSON string.
const keyPattern = `(?:` + quotedPattern + `|[^\s.,"'\\*~^()\[\]]+)`

var (
	// nextField matches the first entry of a list of fields. For "attributes.address.city,id", its groups are the name
	// "attributes", the path ".address.city" and the separator ",".
	nextField = regexp.MustCompile(`^[\s+]*(\w+)((?:\.` + keyPattern + `)*)\s*(,|$)`)
	pathKey   = regexp.MustCompile(keyPattern)
)

// ParseInclude parses the parameters include and fields, and lists the invalid ones.
func ParseInclude(values url.Values) (include Include, bad []FieldError) {
	if values.Has("fields") {
		include, bad = ParseFields(values.Get("fields"))
	}
	if !values.Has("include") {
		return include, bad
	}

	for word := range strings.SplitSeq(values.Get("include"), ",") {
		switch word {
		case "meta":
			include.Meta = true
		case "private":
			include.Private = true
		default:
			return include, append(bad, FieldError{"include", "expected meta, private or meta,private"})
		}
	}

	return include, bad
}

// ParseFields parses a list such as id,attributes.address.city.
func ParseFields(list string) (Include, []FieldError) {
	if len(list) > maxFieldsBytes {
		return Include{}, []FieldError{{"fields", fmt.Sprintf("expected at most %d bytes", maxFieldsBytes)}}
	}

	include := Include{Omit: HasID | shard.HasName | shard.HasEmail | shard.HasGroup}
	user := attributes.Paths{"attributes": {}} // the paths start at the user, so that all attributes can be selected
	for rest, more := list, true; more; {
		match := nextField.FindStringSubmatch(rest)
		if match == nil {
			return Include{}, invalidField(list, rest)
		}
		entry, name := match[0], match[1]
		path, separator := match[2], match[3]

		valid := true
		switch {
		case name == "attributes":
			valid = addPath(user, pathKey.FindAllString(name+path, -1))
		case path != "": // only the attributes have keys
			valid = false
		case name == "meta", name == "created", name == "updated":
			include.Meta = true
		default:
			bit := fieldBit([]byte(name))
			include.Omit &^= bit
			valid = bit != 0
		}
		if !valid {
			return Include{}, invalidField(list, rest)
		}

		rest = rest[len(entry):]
		more = separator == ","
	}
	include.Paths = user["attributes"]

	return include, nil
}

// invalidField returns the error for a list of fields, of which rest is the part from the invalid entry on.
func invalidField(list, rest string) []FieldError {
	at := len([]rune(list)) - len([]rune(rest)) + 1

	return []FieldError{{"fields", fmt.Sprintf("at character %d: expected id, name, email, group, "+
		"meta, created, updated, attributes or a path such as attributes.address.city, found %.40q", at, rest)}}
}

// Column is one entry of the parameter fields.
type Column struct {
	Name string   // as it was written
	Keys []string // the path below attributes, if any
}

// ColumnsOf splits a list that ParseFields accepts.
func ColumnsOf(list string) (columns []Column) {
	for match := nextField.FindStringSubmatch(list); match != nil; match = nextField.FindStringSubmatch(list) {
		name, path := match[1], match[2]
		keys := pathKey.FindAllString(path, -1)
		for i, key := range keys {
			if unquoted, err := jsontext.AppendUnquote(nil, key); err == nil {
				keys[i] = string(unquoted)
			}
		}
		columns = append(columns, Column{Name: name + path, Keys: keys})
		list = list[len(match[0]):]
	}

	return columns
}

// addPath selects the whole value at a path. It reports false if a key is not valid text.
func addPath(paths attributes.Paths, keys []string) bool {
	for i, key := range keys {
		// Spell the key as the stored attributes do: in the normal form of a JSON string, without the quotes.
		if key[0] != '"' {
			key = `"` + key + `"`
		}
		normal, err := jsontext.AppendFormat(nil, []byte(key))
		if err != nil {
			return false
		}
		key = string(normal[1 : len(normal)-1])

		switch _, listed := paths[key]; {
		case paths == nil: // a shorter path has selected all of it
		case i == len(keys)-1:
			paths[key] = nil // nil selects the whole value
		case !listed:
			paths[key] = attributes.Paths{}
		}
		paths = paths[key]
	}

	return true
}
