package httpapi

import (
	"fmt"
	"net/http"

	"tandem/wire/api"
)

// UniqueFields returns the fields that have a unique constraint, verified or not. It needs only the read role, and
// tries each gateway once.
func UniqueFields(c Client) ([]string, error) {
	got, err := send(c, countOnce())
	return decodeFields(api.UniqueHeader, got, err)
}

// ReadUniqueFields is like UniqueFields, but retries after temporary failures.
func ReadUniqueFields(c Client) ([]string, error) {
	got, err := send(c, request{method: http.MethodGet, path: countPath})
	return decodeFields(api.UniqueHeader, got, err)
}

// countOnce returns a request for the number of all users, which tries each gateway once. The headers of its response
// list the unique and the indexed fields.
func countOnce() request { return request{method: http.MethodGet, path: countPath, once: true} }

// decodeFields returns the fields in the named header of a count.
func decodeFields(name string, got reply, err error) ([]string, error) {
	if err != nil {
		return nil, err
	}

	fields, err := api.ParseUniqueFields(got.header.Get(name))
	if err != nil {
		return nil, failure{permanent: true, error: fmt.Errorf("header %s: %w", name, err)}
	}

	return fields, nil
}
