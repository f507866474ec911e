package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"tandem/wire/api"
)

func TestToolsTreatEachElementAsAValue(t *testing.T) {
	t.Parallel()
	c, dir := startWithIndexes(t, ""), t.TempDir()
	user := func(id, logins string) string {
		array, _ := json.Marshal(strings.Fields(logins))
		return fmt.Sprintf(`{"id":%q,"name":"n","email":"","group":1,"attributes":{"logins":%s}}`+"\n", id, array)
	}
	const many = "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15"
	create := strings.Fields("index create attributes.logins --unique --each")
	resume := []string{"restore", dir, "--resume"}

	// The check, and a restore that repeats it, list conflicts by element.
	c.setAccounts(user("a", "a x y"), user("b", "x b"), user("c", "y"), user("d", many+" 16 17"))
	const conflicts = "element of attributes.logins:\n  \"x\": a b\n  \"y\": a c\n"
	c.tandemSays(5, create, conflicts, "at most 16 strings:\n  d\n")
	c.backUpNow(dir)
	c.mustTandem("index", "drop", "attributes.logins", "--unique")
	c.tandemSays(5, resume, conflicts, "violate the constraint on attributes.logins+each")

	want := []string{user("a", "a x"), user("b", "b"), user("c", "y"), user("d", "d "+many)}
	c.setAccounts(want...)
	c.mustTandem(create...)
	c.backUpNow(dir)

	// An undo reverses a swap.
	c.setAccounts(user("a", "a"), user("c", ""))
	c.setAccounts(user("a", "a y"), user("c", "x"))
	c.mustTandem("restore", dir, "--overwrite")
	c.expectAccounts(want...)

	// An import gives an element to its first line, and a rejected line keeps none.
	c.mustTandem("user", "delete", "d")
	file := accountsFile(t, user("e", many), user("f", "f 7 z"), user("g", "z"))
	c.tandemSays(1, []string{"import", file, "--rejected", file + ".rejected"}, "attributes.logins, at index 1\n")

	// A restore gives up only the elements that are taken.
	c.tandemSays(5, resume, `"d" was restored without one element`, `"1" belongs to user "e"`, `"15" belongs to user "e"`)
	c.expectAccounts(want[0], want[1], want[2], user("d", "d"), user("e", many), user("g", "z"))

	c.mustTandem("user", "delete", "d")
	c.eventually(200, "PUT", api.PrivatePath+"/logins", "")
	if said := c.tandemSays(5, resume, `"(private)" belongs to user "e"`); strings.Contains(said, `"15"`) {
		t.Errorf("a private element was shown: %s", said)
	}
}
