package httpapi

import (
	"net/http"

	"tandem/internal/api"
)

// UniqueFields returns the fields that have a unique constraint, verified or not. It needs only the read role, and
// tries each gateway once. known is false if the gateway's release does not say.
func UniqueFields(c Client) (fields []string, known bool, err error) {
	got, err := send(c, countOnce())
	return decodeFields(api.UniqueHeader, got, err)
}

// ReadUniqueFields is like UniqueFields, but retries after temporary failures.
func ReadUniqueFields(c Client) (fields []string, known bool, err error) {
	got, err := send(c, request{method: http.MethodGet, path: countPath})
	return decodeFields(api.UniqueHeader, got, err)
}

// IndexedFields is like UniqueFields, for the indexes other than email and group.
func IndexedFields(c Client) (fields []string, known bool, err error) {
	got, err := send(c, countOnce())
	return decodeFields(api.IndexedHeader, got, err)
}

// countOnce returns a request for the number of all users, which tries each gateway once. The headers of its response
// list the unique and the indexed fields.
func countOnce() request { return request{method: http.MethodGet, path: countPath, once: true} }

// decodeFields returns the fields in the named header of a count.
func decodeFields(name string, got reply, err error) (fields []string, known bool, _ error) {
	if err != nil {
		return nil, false, err
	}

	header := got.header.Get(name)
	fields, err = api.ParseUniqueFields(header)

	return fields, header != "", err
}
