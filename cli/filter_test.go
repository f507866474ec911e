package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"tandem/cli/internal/command"
	"tandem/shard"
	"tandem/wire/api"
)

func TestFilterFlags(t *testing.T) {
	t.Setenv("TANDEM_GROUP", "99")
	r := newRig(t, ample, ample)
	r.store.Put(shard.Record{ID: "plus", Email: "a+b@example.org", Group: -1},
		shard.Record{ID: "space", Email: "a b@example.org"})

	if code, _, log := runUser(r.URL, "list", "--group=0"); code != command.Failed ||
		!strings.Contains(log, "tandem index create group") {
		t.Errorf("without the index: exit code %d: %s", code, log)
	}
	r.store.AddIndexes(shard.EmailIndex, shard.GroupIndex)

	for id, flags := range map[string][][]string{
		"plus":  {{"--email", "A+b@example.org"}, {"--group", "-1"}},
		"space": {{"--email", "a b@example.org"}, {"--group=0"}, {"--group=0", "--email=a b@example.org"}},
	} {
		for _, args := range flags {
			listed := userOutput[[]api.User](t, r.URL, append([]string{"list"}, args...)...)
			_, count, _ := runUser(r.URL, append([]string{"count"}, args...)...)
			var exported, log strings.Builder
			expectCommand(t, 0, "export", append([]string{"--gateway", r.URL}, args...), nil, &exported, &log)

			if len(listed) != 1 || listed[0].ID != id || count != "1\n" ||
				strings.Count(exported.String(), "\n") != 1 || !strings.Contains(exported.String(), id) {
				t.Errorf("%q: listed %v, counted %q, exported %q; want %s: %s", args, listed, count, &exported, id, &log)
			}
		}
	}
}

func TestEachParameterThatSelectsUsersHasAFlag(t *testing.T) {
	t.Parallel()
	hasFlag := map[string]bool{"order_by": true} // only a list has it, among its own flags

	for field := range reflect.TypeFor[searchFlags]().Fields() {
		name := field.Tag.Get("parameter")
		hasFlag[name] = true
		if api.ParameterOf(name).Kind == 0 {
			t.Errorf("searchFlags.%s has the tag parameter:%q; correct it, or add a row to Parameters in "+
				"wire/api/parameters.go", field.Name, name)
		}

		var flags searchFlags
		examples := []any{new(exactText), soughtEmail("x"), new(decimal), []exactText{"*=x"}}
		for _, example := range examples {
			if value := reflect.ValueOf(example); value.Type() == field.Type {
				reflect.ValueOf(&flags).Elem().FieldByIndex(field.Index).Set(value)
			}
		}
		if !searchQuery(flags).Has(name) {
			t.Errorf("searchFlags.%s sets no parameter; add its type to searchQuery and to this test", field.Name)
		}
	}

	for _, p := range api.Parameters {
		if p.Kind != api.Paging && p.Kind != api.Option && !hasFlag[p.Name] {
			t.Errorf("add a field with the tag parameter:%q to searchFlags in cli/filter.go", p.Name)
		}
	}
}

func TestOnlyTheParameterForAttributesMayBeRepeated(t *testing.T) {
	t.Parallel()
	parser := kong.Must(&commands{}, grammarOptions(io.Discard, io.Discard)...)

	for flag, wantRefused := range map[string]bool{"--filter=a": true, "--email=a": true, "--group=1": true,
		"--search=a": true, "--updated-after=2026-01-31": true, "--where=a=b": false} {
		for _, name := range []string{"user list", "user count", "export"} {
			_, err := parser.Parse(append(strings.Fields(name), flag, flag))
			if refused := strings.Contains(fmt.Sprint(err), "only once"); refused != wantRefused {
				t.Errorf("%s with %s twice: got the error %v, want a refusal: %t", name, flag, err, wantRefused)
			}
		}
	}
}

func TestInvalidFilterFlags(t *testing.T) {
	t.Parallel()
	for _, email := range []string{"", "\xff", strings.Repeat("a", api.MaxFilterEmailBytes+1)} {
		if _, err := parseSoughtEmail(email); err == nil {
			t.Errorf("%.20q is accepted", email)
		}
	}

	grouped := searchFlags{Group: new(decimal)}
	searched := searchFlags{Search: new(exactText)}
	for _, flags := range []listFlags{
		{IDs: []userID{"a"}, searchFlags: grouped},
		{IDs: []userID{"a"}, searchFlags: searched},
		{Offset: 1, searchFlags: searched},
		{Offset: 1, OrderBy: "name"},
		{IDs: []userID{"a"}, OrderBy: "name"},
		{Fields: "id,plan"},
		{Fields: "id", Attributes: true},
		{searchFlags: searchFlags{Filter: new(exactText)}},
		{searchFlags: searchFlags{Where: []exactText{"role"}}},
	} {
		if flags.Validate(&kong.Context{}) == nil {
			t.Errorf("%+v is accepted", flags)
		}
	}
}

func TestFiltersApplyToEveryPage(t *testing.T) {
	t.Parallel()
	r, file := newRig(t, ample, ample), filepath.Join(t.TempDir(), "users")
	r.store.AddIndexes(shard.GroupIndex)
	for i := range 2200 {
		r.store.Put(shard.Record{ID: strconv.Itoa(i), Group: int64(i % 2)})
	}

	want := slices.DeleteFunc(userOutput[[]api.User](t, r.URL, "list"), func(u api.User) bool { return u.Group != 1 })
	if got := userOutput[[]api.User](t, r.URL, "list", "--group=1", "--offset=7"); !sameUsers(got, want[7:]) {
		t.Errorf("listed %d users, want %d others", len(got), len(want[7:]))
	}

	var log strings.Builder
	export := func(args ...string) int { return runCommand("export", append(args, file), nil, nil, &log) }
	export("--group=1", "--gateway", r.behind(func(q *http.Request) int {
		if q.URL.Query().Get("after") != "" {
			return http.StatusUnauthorized
		}
		return 0
	}))
	_, after, _ := strings.Cut(strings.TrimSuffix(log.String(), "'\n"), "--after '")

	if export("--gateway", r.URL, "--after", after) != ExitIncomplete {
		t.Errorf("the export was resumed without its filter: %s", &log)
	}
	for _, column := range []string{"--attributes", "--meta"} {
		if export("--gateway", r.URL, "--after", after, "--group=1", column) != ExitIncomplete {
			t.Errorf("the export was resumed with %s: %s", column, &log)
		}
	}
	code := export("--gateway", r.URL, "--after", after, "--group=1")
	if text, _ := os.ReadFile(file); code != 0 || strings.Count(string(text), "\n") != len(want) {
		t.Errorf("exit code %d and %d bytes, want %d users: %s", code, len(text), len(want), &log)
	}
}

// A search may return empty pages before and after the one that has a user.
func TestSearchFollowsTheCursor(t *testing.T) {
	t.Parallel()
	const filters = "attributes.plan=a%2Cb%3Dc&attributes.role=&created_after=2026-01-31&created_before=2027-01-01&" +
		"group=7&q=a%20%2Bb&updated_after=2026-02-01T00%3A00%3A00%2B01%3A00"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		after := q.URL.Query().Get("after")
		if !strings.Contains(strings.Replace(q.URL.RawQuery, "&limit=1000", "", 1), filters) {
			w.WriteHeader(http.StatusBadRequest)
		}
		if after != "xxx" {
			w.Header().Set("Link", `<?after=`+after+`x>; rel="next"`)
		}
		fmt.Fprint(w, "[", map[string]string{"xx": ada}[after], "]")
	}))
	defer server.Close()

	args := []string{"--gateway", server.URL, "-q", "a +b", "--where", "plan=a,b=c", "--where=role=", "--group=7",
		"--created-after=2026-01-31", "--created-before=2027-01-01", "--updated-after=2026-02-01T00:00:00+01:00"}
	for command, want := range map[string]string{
		"user list":           "ID       NAME  EMAIL            GROUP\n13AE742  Ada   ada@example.org  7\n",
		"user list -o json":   "[\n" + ada + "\n]\n",
		"export --format csv": "id,name,email,group\n13AE742,Ada,ada@example.org,7\n",
	} {
		var out, log strings.Builder
		if code := Run(append(strings.Fields(command), args...), nil, &out, &log); code != 0 || out.String() != want {
			t.Errorf("%s: exit code %d:\n%s%s", command, code, &out, &log)
		}
	}
}

func TestWarningIsShownOnce(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		w.Header().Set(api.WarningHeader, "True is a string.\u202e")
		if q.URL.Query().Get("after") == "" {
			w.Header().Set("Link", `<?after=x>; rel="next"`)
		}
		fmt.Fprint(w, map[string]string{"/api/user": "[" + ada + "]", "/api/user/count": `{"count":2}`}[q.URL.Path])
	}))
	defer server.Close()

	for _, command := range []string{"user list", "user count", "export"} {
		var out, log strings.Builder
		code := Run(append(strings.Fields(command), "--gateway", server.URL, "--filter=attributes.a=True"), nil, &out, &log)
		if code != 0 || strings.Count(log.String(), `warning: True is a string.\u202e`) != 1 {
			t.Errorf("%s: exit code %d:\n%s%s", command, code, &out, &log)
		}
	}
}

func TestNextPageWithoutACursorIsAnError(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Link", `<?q=a&after=>; rel="next"`)
		fmt.Fprint(w, "[]")
	}))
	defer server.Close()

	if code, out, _ := runUser(server.URL, "list", "-q", "a", "-o", "json"); code == 0 || out != "" {
		t.Errorf("exit code %d: %s", code, out)
	}
}

func TestGetByEmail(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.store.Put(shard.Record{ID: "ada", Email: "a+b@example.org"}, shard.Record{ID: "x", Email: "twin@example.org"},
		shard.Record{ID: "y", Email: "twin@example.org"})
	get := func(code int, says, who string) string {
		return expectRun(t, code, says, "user", "get", who, "--gateway", r.URL)
	}

	get(0, get(0, "ETAG", "ada"), "A+b@example.org")
	get(exitNotFound, "no user has the email", `@" OR id="ada`)
	get(exitConflict, `user list --filter 'email="twin@example.org"'`, "twin@example.org")
	r.store.AddIndexes(shard.EmailIndex)
	get(0, get(0, "ETAG", "ada"), "A+b@example.org")
	get(exitNotFound, "no user has the email", "nobody@example.org")
	get(exitConflict, "user list --email 'twin@example.org'", "twin@example.org")
	expectUsageError(t, "user get EMAIL", "user", "delete", "a+b@example.org", "--gateway", r.URL)
}

func TestListAndCountShowTheirSourceAndMayRefuseAScan(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.store.Fill(1001) // two pages
	const reason = "(missing_index): an index on created would serve it\n"

	for _, verb := range []string{"list", "count"} {
		for args, want := range map[string]string{
			"--no-scan":                         "",
			"--filter=id=a --no-scan":           "source: unique\n",
			"--filter=created<2100-01-01":       "source: scan " + reason,
			"--created-after=1970-01-02 -ojson": "source: scan " + reason,
		} {
			code, out, log := runUser(r.URL, append([]string{verb}, strings.Fields(args)...)...)
			if code != 0 || log != want || strings.Contains(out, "source") {
				t.Errorf("%s %s: exit code %d with the log %q, want %q", verb, args, code, log, want)
			}
		}

		code, out, log := runUser(r.URL, verb, "--filter=created<2100-01-01", "--no-scan")
		if code != command.Failed || out != "" || !strings.HasSuffix(log, reason) {
			t.Errorf("%s with --no-scan: exit code %d:\n%s%s", verb, code, out, log)
		}
	}

	if code, _, log := runUser(r.URL, "list", "a", "--no-scan"); code != 0 {
		t.Errorf("ids with --no-scan: exit code %d: %s", code, log)
	}
}
