package httpapi

import (
	"net/http"

	"tandem/gateway/api"
)

// UniqueFields returns the fields that have a unique constraint, verified or not. It needs only the read role, and
// makes one attempt. known is false if the gateway's release does not say.
func UniqueFields(c Client) (fields []string, known bool, err error) {
	got, err := send(c, request{method: http.MethodGet, path: usersPath + "/count", once: true})
	if err != nil {
		return nil, false, err
	}

	header := got.header.Get(api.UniqueHeader)
	fields, err = api.ParseUniqueFields(header)

	return fields, header != "", err
}
