package rest

import (
	"strings"
	"testing"
)

// TestBodiesMayBeginWithAByteOrderMark sends each body twice: as it is, for the fast path, and padded to a size that
// net/http serves.
func TestBodiesMayBeginWithAByteOrderMark(t *testing.T) {
	r := newRig(t, ample, ample/2)
	for _, end := range []string{"\r\n", strings.Repeat(" ", 5000) + "\r\n"} {
		saved := func(text string) string { return byteOrderMark + text + end }
		r.Must(201, "POST", "/api/user/", saved(`{"id":"a","name":"n","email":"e","group":1}`))
		r.Must(200, "PUT", "/api/user/", saved(`{"id":"a","group":2}`))

		got := r.Must(200, "PATCH", "/api/user/a", saved(`{"name":"`+byteOrderMark+`m"}`))
		if !strings.Contains(got.Body, byteOrderMark+`m"`) {
			t.Errorf("a mark within a value is text: %q", got.Body)
		}

		lines := saved(`{"op":"update","user":{"id":"a","group":3}}`) + saved(`{"op":"delete","user":{"id":"a"}}`)
		got = r.Must(200, "POST", "/api/user/batch", lines)
		if !strings.Contains(got.Body, `"status":200`) || !strings.Contains(got.Body, `"status":204`) {
			t.Errorf("batch: %s", got.Body)
		}
	}

	for body, want := range map[string]string{byteOrderMark + "{}x": "byte 5", "\xff\xfe{\x00}\x00": "UTF-16"} {
		if got := r.Must(400, "POST", "/api/user/", body); !strings.Contains(got.Body, want) {
			t.Errorf("%q: expected %s in %s", body, want, got.Body)
		}
	}
}
