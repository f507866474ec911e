package cli

import (
	"net/http"
	"strings"
	"testing"

	"tandem/wire/api"
)

// withConstraint returns a cluster whose only constraint is on the attribute login.
func withConstraint(revision uint64, state string, examples ...api.Conflict) api.ClusterIndexes {
	all := emailIndex(0, api.IndexOff, 0)
	all.UniqueRevision = revision
	all.Unique = []api.ConstraintStatus{}
	if state != api.ConstraintOff {
		all.Unique = append(all.Unique, api.ConstraintStatus{Field: "attributes.login", State: state, Done: 1,
			Conflicts: 2 * uint64(len(examples)), Examples: examples})
	}

	return all
}

func TestConstraintCommands(t *testing.T) {
	t.Parallel()
	const create, drop = "create attributes.login --unique", "drop attributes.login --unique"
	changed := api.IndexChange{Applied: true, Changed: true, Revision: 3}
	verified, off := withConstraint(3, api.ConstraintVerified), withConstraint(4, api.ConstraintOff)
	conflicts := withConstraint(3, api.ConstraintConflicts, api.Conflict{ID: "b", Holders: []string{"a", "b"}},
		api.Conflict{ID: "c", Holders: []string{"a", "c"}}, api.Conflict{ID: "n"})
	large := &api.IndexProjection{Users: 1, JSONBytes: 100, Ratio: 2.5, Warning: "too large"}
	stale := conflicts
	stale.UniqueRevision = 2
	users := []map[string]any{{"id": "a", "attributes": map[string]string{"login": "ada\x1b"}}}

	for _, c := range []struct {
		args      string
		responses []any
		code      int
		want      string // text that must appear in the output or the log
	}{
		{"list", []any{conflicts}, 0, "attributes.login  conflicts  100 %  6\n\"tandem index " + create},
		{create + " --dry-run", []any{api.IndexChange{Projection: large}}, 0, "Projected for 1 user,"},
		{create, []any{api.IndexChange{Applied: true, Projection: large}, verified}, 0, "warning: too large"},
		{"create group --dry-run -o json", []any{api.IndexChange{Projection: large}}, 0, "warning: too large"},
		{create + " --no-wait", []any{changed}, 0, "is enabled"},
		{create, []any{changed, stale, withConstraint(3, api.ConstraintChecking), verified}, 0, "is verified"},
		{create, []any{changed, conflicts, users}, exitConflict, "login:\n  \"ada\\x1b\": a b c\nUsers whose " +
			"attributes.login is not a string:\n  n\nThese are 3 of 6 conflicts"},
		{create, []any{changed, conflicts, http.StatusForbidden}, exitConflict, "login:\n  a b c\n"},
		{create, []any{changed, conflicts, users}, exitConflict, "are already refused"},
		{create, []any{changed, conflicts, users}, exitConflict, "with --each"},
		{create + " -o json", []any{changed, conflicts, users}, exitConflict,
			`"shared":[{"value":"ada\u001b","ids":["a","b","c"]}],"notStrings":["n"]}`},
		{create, []any{changed, off}, exitConflict, "dropped meanwhile"},
		{create, []any{changed, http.StatusForbidden}, exitDenied, "the cluster continues"},
		{drop, []any{changed, withConstraint(3, api.ConstraintDropping), off}, 0, "is dropped"},
		{drop, []any{changed, verified}, exitConflict, "created again"},
		{drop, []any{api.IndexChange{Applied: true}, off}, 0, "was not enabled"},
		{drop + " --no-wait", []any{changed}, 0, "is being dropped"},
	} {
		code, out, log, _ := commandAgainst(t, "index", c.args, c.responses...)
		if code != c.code || !strings.Contains(out+log, c.want) {
			t.Errorf("%s: got exit code %d, want %d and %q:\n%s%s", c.args, code, c.code, c.want, out, log)
		}
	}
}

func TestIndexNamesAreChecked(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err  error
		want string
	}{
		{indexCreateFlags{Name: "attributes.address.city", Unique: true}.Validate(), "top-level"},
		{indexCreateFlags{Name: "attributes.address."}.Validate(), "a key, or a path"},
		{indexDropFlags{Name: "attributes.login+each"}.Validate(), "a key, or a path"},
		{indexCreateFlags{Name: "group", Unique: true}.Validate(), "expected email or attributes.KEY"},
		{indexCreateFlags{Name: "id"}.Validate(), "found by its id"},
		{indexCreateFlags{Name: "org"}.Validate(), `such as "attributes.org"`},
		{indexCreateFlags{Name: "email", PerGroup: true}.Validate(), "need --unique"},
	} {
		if c.err == nil || !strings.Contains(c.err.Error(), c.want) {
			t.Errorf("got %v, want %q", c.err, c.want)
		}
	}
}
