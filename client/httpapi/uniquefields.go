package httpapi

import (
	"net/http"

	"tandem/gateway/api"
)

// UniqueFields returns the fields that have a unique constraint, verified or not. It needs only the read role, and
// tries each gateway once. known is false if the gateway's release does not say.
func UniqueFields(c Client) (fields []string, known bool, err error) {
	return fieldsInHeader(c, api.UniqueHeader, true)
}

// ReadUniqueFields is like UniqueFields, but retries after temporary failures.
func ReadUniqueFields(c Client) (fields []string, known bool, err error) {
	return fieldsInHeader(c, api.UniqueHeader, false)
}

// IndexedFields is like UniqueFields, for the indexes other than email and group.
func IndexedFields(c Client) (fields []string, known bool, err error) {
	return fieldsInHeader(c, api.IndexedHeader, true)
}

func fieldsInHeader(c Client, name string, once bool) (fields []string, known bool, _ error) {
	got, err := send(c, request{method: http.MethodGet, path: usersPath + "/count", once: once})
	if err != nil {
		return nil, false, err
	}

	header := got.header.Get(name)
	fields, err = api.ParseUniqueFields(header)

	return fields, header != "", err
}
