package attributes

import (
	"encoding/json"
	"encoding/json/jsontext"
	"slices"
	"strings"
	"testing"
)

// member is a member of an object, as JSON text.
type member struct{ name, value string }

// membersOf returns the members of an object by a real decoder, and none for any other value.
func membersOf(text string) (members []member) {
	if !isObject(text) {
		return nil
	}

	dec := jsontext.NewDecoder(strings.NewReader(text), jsontext.AllowDuplicateNames(true))
	read := func() string {
		value, _ := dec.ReadValue()
		return string(value)
	}
	for _, _ = dec.ReadToken(); dec.PeekKind() == '"'; {
		members = append(members, member{name: read(), value: read()})
	}

	return members
}

// selected is AppendSelected by recursion, with a real decoder.
func selected(text string, paths Paths, hidden []string) string {
	var kept []string
	for _, m := range membersOf(text) {
		key := m.name[1 : len(m.name)-1]
		within, listed := paths[key]
		if within != nil {
			m.value = selected(m.value, within, nil)
		}
		if (listed || paths == nil) && m.value != "" && !slices.Contains(hidden, key) {
			kept = append(kept, m.name+":"+m.value)
		}
	}
	return Whole("{" + strings.Join(kept, ",") + "}")
}

// checkMembers compares Next and Text with a real decoder.
func checkMembers(t *testing.T, text string) {
	var got []member
	for rest := text; HasMember(rest); {
		var m member
		m.name, rest = Next(rest)
		m.value, rest = Next(rest)
		got = append(got, m)
	}
	if want := membersOf(text); !slices.Equal(got, want) {
		t.Fatalf("%s: got the members %q, want %q", text, got, want)
	}

	for _, m := range got {
		var want string
		err := json.Unmarshal([]byte(m.value), &want)
		value, isText := Strings(Get(text, keyOf(m.name)), 0)
		if strings.Join(value, "") != want || isText != (err == nil) {
			t.Errorf("%s of %s: got %q and %t, want %q", m.name, text, value, isText, want)
		}
	}
}

func FuzzSelection(f *testing.F) {
	for _, text := range []string{`{"p":1}`, `{"\u0070":"x","q":[],"a":{}}`, `{"a":{"b":{"c":1,"d":2},"p":3},"p":{"p":[{}]},"z":0}`,
		`{"x":"\\","p":"\"},\\\"","\"p":"{","q":null}`, `{"a":{"b":{"d":2}},"z":"\",\"p\":"}`, `{"":1,"a":[{"b":1}],"q":"\\\\"}`} {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, input string) {
		text, _ := Normalize([]byte(input))
		text = Whole(text)
		checkMembers(t, text)
		for _, hidden := range [][]string{nil, {"p"}, {"p", "q"}} {
			for _, paths := range []Paths{nil, {}, {"p": nil, "z": nil}, {"a": {"b": {"c": nil}, "p": nil}, "p": {"p": nil}, "z": nil}} {
				if got, want := AppendSelected(nil, "", text, paths, hidden), selected(text, paths, hidden); string(got) != want {
					t.Errorf("%v of %s without %v: got %s, want %s", paths, text, hidden, got, want)
				}
			}

			public := selected(text, nil, hidden)
			if (FirstOf(text, hidden) == "") != (public == text) || len(Keep(public, text, hidden)) != len(text) {
				t.Errorf("%v in %s: found %q, and kept %s", hidden, text, FirstOf(text, hidden), Keep(public, text, hidden))
			}
		}
	})
}
