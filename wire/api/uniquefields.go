package api

import (
	"errors"
	"net/url"
	"strings"
)

// UniqueHeader lists the unique fields in the response to a count, so that the read role can learn them.
const UniqueHeader = "Tandem-Unique"

// IndexedHeader is like UniqueHeader, in the same format, for the indexes other than email and group.
const IndexedHeader = "Tandem-Indexed"

// NoLookupHeader, with any value, keeps a request from being served by a unique constraint. A count by email then shows
// whether the email has an index.
const NoLookupHeader = "Tandem-No-Lookup"

// noUniqueFields stands for an empty list, so that the header is never empty. A client can then tell a cluster
// without such fields from a response that has lost the header.
const noUniqueFields = "none"

// FormatUniqueFields returns the value of UniqueHeader.
func FormatUniqueFields(fields []string) string {
	if len(fields) == 0 {
		return noUniqueFields
	}

	escaped := make([]string, len(fields))
	for i, field := range fields {
		escaped[i] = url.PathEscape(field)
	}

	return strings.Join(escaped, ",")
}

// ParseUniqueFields is the inverse of FormatUniqueFields.
func ParseUniqueFields(header string) ([]string, error) {
	switch header {
	case "":
		return nil, errors.New("it is missing; a proxy may have removed it")
	case noUniqueFields:
		return nil, nil
	}
	list, err := url.PathUnescape(header) // no field has a comma
	if err != nil {
		return nil, err
	}

	return strings.Split(list, ","), nil
}
