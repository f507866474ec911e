package rest

import (
	"fmt"
	"strings"
	"testing"
)

// numbered returns n copies of a format, each with its number.
func numbered(format string, n int) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format, i)
	}
	return text.String()
}

func TestARefusalIsSmall(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	long := strings.Repeat("\u2028", 10000) // a batch's result has six bytes for each

	for name, user := range map[string]string{
		"unknown fields":  "{" + numbered(`"f%d":0,`, 5000) + `"group":1}`,
		"repeated fields": "{" + numbered(`"group":%d,`, 5000) + `"group":1}`,
		"a long name":     `{"` + long + `":0}`,
		"a repeated key":  `{"attributes":{"` + long + `":0,"` + long + `":0}}`,
	} {
		single := r.Must(422, "POST", "/api/user", user).Body
		line := r.Must(200, "POST", "/api/user/batch", lineOf("create", user)).Body
		if max(len(single), len(line)) > 3000 || !strings.Contains(line, `"problem"`) {
			t.Errorf("%s: got %d bytes, and %d in a batch: %.200s", name, len(single), len(line), line)
		}
	}

	for name, query := range map[string]string{
		"unknown parameters": numbered("p%d&", 1000),
		"invalid ids":        strings.Repeat("id=&", 1000),
		"a long name":        strings.Repeat("%01", 2000),
	} {
		if got := r.Must(400, "GET", "/api/user?"+query, "").Body; len(got) > 4000 {
			t.Errorf("%s: got %d bytes: %.200s", name, len(got), got)
		}
	}
}

func TestTheResultsOfInvalidLinesFitInTheirReservation(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)

	body := strings.Repeat(lineOf("create", "{"+numbered(`"f%d":0,`, 20)+`"f":0}`)+"\n", maxLines)
	got := r.Must(200, "POST", "/api/user/batch", body).Body
	if reserved := len(body) + maxLines*resultOverhead; len(got) > reserved {
		t.Errorf("got %d bytes, of which %d were reserved", len(got), reserved)
	}
}
