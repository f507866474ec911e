package target

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
)

// fieldNames maps Tandem's JSON field names to a service's. Besides the fields of a user, it has three keys:
//
//   - count: the field of a count response, or "" if the body is the number itself
//   - users: the field of a list response that contains the users, or "" if the body is the array itself
//   - total: the field next to users that contains the total, or "" if X-Total-Count does
type fieldNames map[string]string

// tandemNames are the names that a Tandem gateway uses.
var tandemNames = fieldNames{
	"id": "id", "name": "name", "email": "email", "group": "group",
	"count": "count", "users": "", "total": "",
}

var userFields = []string{"id", "name", "email", "group"}

// readFieldNames reads the file given by --fields. Fields that the file omits keep Tandem's names. For an empty path it
// returns nil.
func readFieldNames(path string) (fieldNames, error) {
	if path == "" {
		return nil, nil
	}

	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var overrides fieldNames
	if err = json.Unmarshal(text, &overrides); err != nil {
		return nil, err
	}

	names := maps.Clone(tandemNames)
	for _, field := range slices.Sorted(maps.Keys(overrides)) {
		if _, ok := names[field]; !ok {
			known := slices.Sorted(maps.Keys(names))
			return nil, fmt.Errorf("unknown field %q, expected any of %v", field, known)
		}
		names[field] = overrides[field]
	}

	usedBy := map[string]string{}
	for _, field := range userFields {
		name := names[field]
		if name == "" {
			return nil, fmt.Errorf("the field %s is mapped to an empty name", field)
		}
		if other, ok := usedBy[name]; ok {
			return nil, fmt.Errorf("%s and %s are both mapped to %q: each needs a name of its own", other, field, name)
		}
		usedBy[name] = field
	}

	if names["total"] != "" && names["users"] == "" {
		return nil, errors.New(`the key "total" can only be set together with the key "users"`)
	}
	return names, nil
}
