package httpapi

import (
	"net/http"

	"tandem/gateway/api"
)

// UniqueFields returns the fields that have a unique constraint, verified or not. It needs only the read role, and
// tries each gateway once. known is false if the gateway's release does not say.
func UniqueFields(c Client) (fields []string, known bool, err error) {
	return decodeUniqueFields(send(c, request{method: http.MethodGet, path: usersPath + "/count", once: true}))
}

// ReadUniqueFields is like UniqueFields, but retries after temporary failures.
func ReadUniqueFields(c Client) (fields []string, known bool, err error) {
	return decodeUniqueFields(send(c, request{method: http.MethodGet, path: usersPath + "/count"}))
}

func decodeUniqueFields(got reply, err error) (fields []string, known bool, _ error) {
	if err != nil {
		return nil, false, err
	}

	header := got.header.Get(api.UniqueHeader)
	fields, err = api.ParseUniqueFields(header)

	return fields, header != "", err
}
