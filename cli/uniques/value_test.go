package uniques

import (
	"fmt"
	"strings"
	"testing"

	"tandem/wire/api"
)

func TestOnlyTheRefusedValueIsGivenUp(t *testing.T) {
	t.Parallel()
	const user = `{"id":"a","name":"","email":"e","group":0,"attributes":{"k":["x","x","<é\n\"","y"],"l":["z"],"m":"s"}}`

	for _, c := range []struct{ field, index, removed string }{
		{"attributes.k", ".0", `"x","x",`},
		{"attributes.k", ".3", `,"y"`},
		{"attributes.l", ".0", `"z"`},
		{"attributes.m", "", `,"m":"s"`},
	} {
		v, _ := At([]byte(user), c.field, c.field+c.index)
		if got := Without([]byte(user), v); string(got) != strings.Replace(user, c.removed, "", 1) {
			t.Errorf("%v: got %s", c, got)
		}
	}
	if v, ok := At([]byte(user), "attributes.k", "attributes.k"); ok {
		t.Errorf("a refusal without an index stands for %v", v)
	}
}

func TestSharedElementsAreListedOnceEach(t *testing.T) {
	t.Parallel()
	var users []api.User
	for id, elements := range map[string]string{"a": `["w","x","y","z"]`, "b": `["z","X"]`, "c": `"y"`, "d": `["x"]`} {
		users = append(users, api.User{ID: id, Attributes: []byte(`{"k":` + elements + "}")})
	}
	groups := [][]string{{"a", "b"}, {"a", "c"}, {"a", "d"}, {"a", "unread"}}

	got := fmt.Sprint(SharedValues("attributes.k+each+ignore-case", groups, users))
	if want := "[{x [a b d]} {z [a b]} {y [a c]} { [a unread]}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRefusalNamesOnlyNewValuesOfAnotherType(t *testing.T) {
	names, wanted := []string{"attributes.logins+each"}, []byte(`{"id":"a","attributes":{"logins":["x",7]}}`)

	if got := Refusal(names, nil, wanted); !strings.Contains(got, "attributes.logins: expected an array") {
		t.Errorf("a new value: got %q", got)
	}
	if got := Refusal(names, &api.User{Attributes: []byte(`{"logins":["x",7]}`)}, wanted); got != "" {
		t.Errorf("a value that the user has: got %q", got)
	}
}
