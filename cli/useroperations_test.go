package cli

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/cli/internal/command"
	"tandem/gateway/rest"
	"tandem/wire/api"
)

// expectAttributes checks the attributes of a user.
func (r *rig) expectAttributes(t *testing.T, id, want string) {
	t.Helper()
	if got := userOutput[api.User](t, r.URL, "get", id).Attributes; string(got) != want {
		t.Errorf("%s: got %s, want %s", id, []byte(got), want)
	}
}

// losingResponses returns a proxy that executes each write, but replaces the responses for which lose is true.
func (r *rig) losingResponses(retryAfter string, lose func() bool) string {
	gateway := rest.Routes(r.service)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		isStamped := q.Header.Get(api.StampHeader) != api.NoStamp
		if q.Method == http.MethodGet || !isStamped || !lose() {
			gateway.ServeHTTP(w, q)
			return
		}
		gateway.ServeHTTP(httptest.NewRecorder(), q)
		w.Header().Set("Retry-After", retryAfter)
		w.WriteHeader(http.StatusBadGateway)
	}))
	r.T.Cleanup(proxy.Close)

	return proxy.URL
}

func firstTime() func() bool {
	var seen atomic.Bool
	return func() bool { return !seen.Swap(true) }
}

func TestOperationsAndConditionOfOneUser(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.applyLines(t, replaceLine("ada", `{"credits":7,"roles":["trial",1]}`, "null"))
	spend := []string{"user", "update", "ada", "--if", "attributes.credits>=5", "--increment", "attributes.credits=-5"}

	r.run(t, 0, "", append(spend, `--increment=attributes."a=b"."c-"=+0.1`, "--remove=attributes.roles=trial",
		"--remove=attributes.roles=1", "--add=attributes.roles=a,b=c", `--add=attributes.roles="1"`)...)
	r.run(t, exitConflict, "", spend...)
	r.run(t, exitConflict, "", "user", "delete", "ada", "--if=attributes.credits=0")
	r.run(t, command.Failed, "attributes.roles", "user", "update", "ada", "--increment=attributes.roles=1")
	r.run(t, command.Failed, "named twice", append(spend, "--increment=attributes.credits=1")...)
	r.expectAttributes(t, "ada", `{"credits":2,"roles":["a,b=c","1"],"a=b":{"c-":0.1}}`)

	r.run(t, 0, "deleted ada", "user", "delete", "ada", "--if=attributes.credits=2")
	r.run(t, exitNotFound, "", spend...)
}

func TestInvalidOperationFlags(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	for flag, says := range map[string]string{
		"--increment=credits=1":                   `begins with "attributes."`,
		"--increment=attributes.credits-=5":       "plain =, as in attributes.credits=-5",
		"--increment=attributes.credits+=5":       "plain =, as in attributes.credits=-5",
		"--add=attributes.roles+=a":               "plain =, as in attributes.roles=editor",
		"--remove=attributes.roles-=a":            "plain =, as in attributes.roles=editor",
		"--increment=attributes=1":                "as in attributes.credits=-5",
		"--increment=attributes.a,attributes.b=1": "as in attributes.credits=-5",
		"--increment=attributes.credits=five":     "expected a number",
		"--increment=attributes.credits=+-1":      "expected a number",
		"--add=attributes.roles=":                 "as in attributes.roles=editor",
		"--add=attributes.roles=null":             "other than null",
		`--add=attributes.roles=["a","b"]`:        "repeat the flag",
		"--remove=attributes.roles={a:1}":         "valid JSON",
		"--remove=attributes.roles=\xff":          "UTF-8",
	} {
		expectUsageError(t, says, "user", "update", "ada", "--gateway", r.URL, flag)
	}
}

func TestOperatorInAttributes(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, 1)
	r.run(t, 1, `compute with "increment"`, "user", "update", "0", "--attributes", `{"n":{"$inc":1}}`)
	r.run(t, 1, `compute with "increment"`, "user", "update", "0", "--attributes", `{"$push" : {"roles":"a"}}`)
	r.run(t, 0, "", "user", "update", "0", "--attributes", `{"n":"$inc","id":{"$oid":"a"}}`)
}

func TestOperationsByFilter(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample)
	r.applyLines(t, replaceLine("rich", `{"n":9,"roles":["a"]}`, "null"), replaceLine("poor", `{"n":1}`, "null"),
		replaceLine("odd", `{"n":9,"roles":"a"}`, "null"))

	const spend = "update --filter=group=7 --if=attributes.n>=5 --increment=attributes.n=-5 --add=attributes.roles=b"
	_, log := runBulkCommand(t, 0, r.URL, nil, spend+" --dry-run")
	expectMention(t, log, "9 -> 4")
	expectMention(t, log, `["a"] -> ["a","b"]`)

	s, log := runBulkCommand(t, exitConflict, r.URL, nil, spend+" --yes")
	expectCount(t, "written", s.Written, 1)
	expectMention(t, log, "rejected odd:")
	r.expectAttributes(t, "rich", `{"n":4,"roles":["a","b"]}`)
	r.expectAttributes(t, "poor", `{"n":1}`)

	s, _ = runBulkCommand(t, 0, r.URL, nil, "update --filter=id!=odd --add=attributes.roles=b --yes")
	expectCount(t, "unchanged", s.Unchanged, 1)
	r.expectAttributes(t, "poor", `{"n":1,"roles":["b"]}`)

	// Nobody has a mark at first, which is no sign of a misspelt key or value.
	for _, mark := range []string{"spring", "spring", "springs"} {
		runBulkCommand(t, 0, r.URL, nil, "update --yes --increment=attributes.n=5 --filter=-attributes.gifts="+mark+
			" --add=attributes.gifts="+mark)
	}
	r.expectAttributes(t, "poor", `{"n":11,"roles":["b"],"gifts":["spring","springs"]}`)

	_, log = runBulkCommand(t, command.Failed, r.URL, nil, spend+` --dry-run --attributes={"n":1}`)
	expectMention(t, log, "named twice")
}

func TestBulkFilterAtItsLimits(t *testing.T) {
	t.Parallel()
	r := newBulkRig(t, 2)
	filter := "--filter=" + strings.Repeat("(", 16) + "name!=" + strings.Repeat("x", 2048-38) + strings.Repeat(")", 16)

	_, log := runBulkCommand(t, command.Failed, r.URL, nil, "delete --yes --if=group=1 "+filter)
	expectMention(t, log, "--filter and --if together")
	_, log = runBulkCommand(t, command.Failed, r.URL, nil, "delete --yes --filter=group=1)OR(id:* --if=id:*")
	expectMention(t, log, "--filter: at character")

	s, _ := runBulkCommand(t, 0, r.URL, nil, "delete --yes "+filter)
	expectCount(t, "written", s.Written, 2)
}

func TestIncrementAfterALostResponse(t *testing.T) {
	t.Parallel()
	const marked = "--filter=-name=paid --name=paid --yes"

	// A long Retry-After ends the attempts that share an idempotency key.
	for name, c := range map[string]struct {
		selection, retryAfter string
		code                  int
		says                  string
	}{
		"by id, with the same key":     {"0", "0", 0, ""},
		"by id, uncertain":             {"0", "60", ExitUnreachable, "may have been applied; read the user"},
		"by filter, with the same key": {marked, "0", 0, "1 updated"},
		"by filter, uncertain":         {marked, "60", ExitIncomplete, "repeat the command"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newBulkRig(t, 1)
			args := "user update --increment=attributes.n=1 --gateway " + r.losingResponses(c.retryAfter, firstTime())
			expectRun(t, c.code, c.says, strings.Fields(args+" "+c.selection)...)
			r.expectAttributes(t, "0", `{"n":1}`)
		})
	}
}
