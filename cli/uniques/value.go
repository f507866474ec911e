// Package uniques has what imports and restores decide about unique values: which ones a user has, and in which order
// users can take them from each other. It does no I/O.
package uniques

import (
	"fmt"
	"strings"

	"github.com/go-json-experiment/json"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/shard/unique"
)

// Value is a user's value of a unique field.
type Value struct {
	Field, Text string
	Key         string // equal for the values that a constraint takes for equal
}

// Holders has the ids of a cluster's users by Value.Key. A value has several only if its constraint is not verified.
type Holders = map[string][]string

// Describe returns the end of a message, which names a value and the users that have it.
func Describe(v Value, holders []string) string {
	who := "another user"
	if len(holders) > 0 {
		who = `user "` + strings.Join(holders, `" and user "`) + `"`
	}

	return fmt.Sprintf("the %s %q belongs to %s", v.Field, v.Text, who)
}

// Values returns the values that a user, given as JSON, has in some unique fields. It leaves out those that are
// exempt or invalid.
func Values(fields []string, userJSON []byte) (values []Value) {
	if len(fields) == 0 {
		return nil
	}

	var user api.User
	_ = json.Unmarshal(userJSON, &user) // the gateway rejects an invalid user, whatever its values
	record := shard.Record{Email: user.Email, Attributes: string(user.Attributes)}

	for _, field := range fields {
		text := user.Email
		if key, isAttribute := strings.CutPrefix(field, shard.AttributePrefix); isAttribute {
			text, _ = attributes.Text(record.Attributes, key)
		}
		for _, v := range unique.Gained([]shard.Constraint{{Field: field}}, &shard.Record{}, &record) {
			if v.Reservation != "" {
				values = append(values, Value{field, text, v.Reservation})
			}
		}
	}

	return values
}

// Without returns the JSON of a backup's user with an empty email, or without one attribute.
func Without(userJSON []byte, field string) []byte {
	var user api.User
	_ = json.Unmarshal(userJSON, &user) // it was encoded by the fold
	record := api.RecordOf(&user)

	if key, isAttribute := strings.CutPrefix(field, shard.AttributePrefix); isAttribute {
		record.Attributes = attributes.Merge(record.Attributes, `{"`+key+`":null}`) // such a key needs no escapes
	} else {
		record.Email = ""
	}

	return api.AppendUser(nil, record, api.Include{})
}
