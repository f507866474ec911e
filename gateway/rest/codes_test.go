package rest

import (
	"strings"
	"testing"

	"tandem/wire/api"
)

func hasCode(body, code string) bool { return strings.Contains(body, `"code":"`+code+`"`) }

func TestCodesTellTheCausesOfOneStatusApart(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user", ada, "Idempotency-Key", "k")

	for _, c := range []struct{ code, method, path, body string }{
		{"malformed", "POST", "/api/user", `{`},
		{"invalid_parameter", "GET", "/api/user?limit=0", ""},
		{"invalid_parameter", "GET", "/api/user/changes?follow=yes", ""},
		{"no_index", "GET", "/api/user?group=7", ""},
		{"user_not_found", "PUT", "/api/user/nobody", `{}`},
		{"path_not_found", "GET", "/api/users", ""},
		{"invalid_field", "PUT", "/api/user/13AE742", `{"name":7}`},
		{"key_reused", "PUT", "/api/user/13AE742", `{}`},
	} {
		if got := r.Must(api.CodeStatuses[c.code], c.method, c.path, c.body, "Idempotency-Key", "k"); !hasCode(got.Body, c.code) {
			t.Errorf("%+v: got %s", c, got.Body)
		}
	}
}
