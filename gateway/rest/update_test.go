package rest

import (
	"fmt"
	"strings"
	"testing"
)

func TestUpdateAtTheUsersURLWithPlainJSON(t *testing.T) {
	t.Parallel()
	const path = "/api/user/13AE742"

	for _, method := range []string{"PUT", "PATCH"} {
		r := newRig(t, ample, ample/2)
		tag := r.Must(201, "POST", "/api/user", ada).Header.Get("ETag")
		headers := []string{"Content-Type", "application/json; charset=utf-8", "If-Match", tag, "Idempotency-Key", "k"}

		got := r.Must(200, method, path, `{"group":8}`, headers...)
		if want := strings.Replace(ada, "7}", "8}", 1) + "\n"; got.Body != want {
			t.Errorf("%s: got %s, want %s", method, got.Body, want)
		}
		if location := got.Header.Get("Content-Location"); location != "" {
			t.Errorf("%s: got the Content-Location %s, want none", method, location)
		}
		retried := r.Must(200, "PUT", "/api/user", `{"id":"13AE742","group":8}`, headers...)
		if retried.Header.Get("ETag") != got.Header.Get("ETag") {
			t.Errorf("%s: a retry in another form was executed", method)
		}

		r.Must(412, method, path, `{}`, "If-Match", tag)
		r.Must(422, method, path, `{"id":"other"}`)
		r.Must(415, method, path, `{}`, "Content-Type", "text/plain")
		r.Must(404, method, "/api/user/nobody", `{"name":"n","email":"e","group":1}`)
		r.Must(404, method, "/api/user/batch", `{}`)
		r.Must(204, method, path+"/", got.Body, "Prefer", "return=minimal")
		r.Must(200, method, path, fmt.Sprintf(`{"name":"%8000s"}`, "too long for the fast path"))
	}
}
