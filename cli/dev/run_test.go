package dev

import (
	"strings"
	"testing"
)

func TestIgnoredIndexesNote(t *testing.T) {
	for _, c := range []struct{ flag, enabled, want string }{
		{"group, email", "email,group", ""},
		{"", "none", ""},
		{"email", "unknown", ""},
		{"email", "none", "  tandem index create email\n"},
		{"", "email", "  tandem index drop email\n"},
		{"group", "email", "  tandem index drop email\n  tandem index create group\n"},
		{"email:unique, email", "email,email:unique", ""},
		{"email:unique", "email", "  tandem index drop email\n  tandem index create email --unique\n"},
		{"", "attributes.login:unique", "  tandem index drop attributes.login --unique\n"},
		{"name,attributes.org", "attributes.org,name", ""},
		{"attributes.$org", "created", "  tandem index drop created\n  tandem index create 'attributes.$org'\n"},
	} {
		note := ignoredIndexesNote(c.flag, c.enabled)
		if _, commands, _ := strings.Cut(note, "\n"); commands != c.want || c.want == "" && note != "" {
			t.Errorf("--indexes=%s with %s: got %q, want the commands %q", c.flag, c.enabled, note, c.want)
		}
	}
}
