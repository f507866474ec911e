package rest

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"tandem/gateway/gatewaytest"
)

func where(id, filter string) string { return "/api/user/" + id + "?if=" + url.QueryEscape(filter) }

func TestAWriteDependsOnWhatIsStored(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user", withAttributes("a", `{"credits":7,"roles":["trial"]}`))

	const body = `{"attributes":{"plan":"pro"},"increment":{"attributes.credits":-5,"attributes.use.\"a.b\"":0.50},
		"add":{"attributes.roles":[ "editor" ]},"remove":{"attributes.roles":["tri\u0061l"]}}`
	const after = `{"credits":2,"roles":["editor"],"plan":"pro","use":{"a.b":0.50}}`
	url := where("a", `attributes.credits>=5 AND attributes.roles="trial"`)
	if got := r.Must(200, "PATCH", url, body).Body; got != withAttributes("a", after)+"\n" {
		t.Errorf("got %s, want the attributes %s", got, after)
	}

	if got := r.Must(412, "PATCH", url, body).Body; !strings.Contains(got, "if: attributes.credits>=… does not hold\"") {
		t.Errorf("got %s, want the condition to be named", got)
	}
	r.Must(412, "DELETE", url, "")
	r.Must(404, "DELETE", where("b", "group=1"), "")
	r.mustLine(412, `{"op":"delete","user":{"id":"a"},"if":"attributes.credits=0"}`)
	r.mustHave("a", after)

	r.mustLine(200, `{"op":"update","user":{"id":"a","increment":{"attributes.credits":-2}},"if":"attributes.credits=2"}`)
	r.Must(204, "DELETE", where("a", "attributes.credits=0"), "")
}

func TestInvalidEditsChangeNothing(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	const stored = `{"n":1,"text":"1"}`
	r.Must(201, "POST", "/api/user", withAttributes("a", stored))

	for members, field := range map[string]string{
		`"increment":null`:                                    "increment",
		`"add":["attributes.n"]`:                              "add",
		`"increment":{"n":1}`:                                 "increment",
		`"increment":{"group":1}`:                             "increment",
		`"increment":{"attributes.n":"1"}`:                    "attributes.n",
		`"increment":{"attributes.n":1,"attributes.text":1}`:  "attributes.text",
		`"increment":{"attributes.n":1,"attributes.\"n\"":1}`: "attributes.n",
		`"increment":{"attributes.n":1},"attributes":{"n":2}`: "attributes.n",
		`"remove":{"attributes.n":[1]}`:                       "attributes.n",

		`"add":{"attributes.l":["` + strings.Repeat("x", 16<<10) + `"]}`: "attributes",
	} {
		user := `{"id":"a",` + members + "}"
		if got := gatewaytest.CheckProblem(t, r.Must(422, "PATCH", "/api/user/a", user)); !slices.Equal(got, []string{field}) {
			t.Errorf("%.80s: got the fields %q, want %s", members, got, field)
		}
		r.mustLine(422, lineOf("update", user), field)
	}

	const twice = `{"id":"a","increment":{"attributes.n":1,"attributes.n":1}}`
	r.Must(422, "PATCH", "/api/user/a", twice)
	r.mustLine(422, lineOf("update", twice), "increment.attributes.n")
	r.Must(422, "PATCH", "/api/user/a", `{"increment":{},"increment":{"attributes.n":1}}`)

	whole := strings.TrimSuffix(put("b"), "}") + `,"increment":{"attributes.n":1}}`
	r.Must(422, "POST", "/api/user", whole)
	r.mustLine(422, lineOf("replace", whole), "increment")
	r.mustLine(422, lineOf("delete", `{"id":"a","remove":{"attributes.l":[1]}}`), "remove")
	r.mustHave("a", stored)
}

// A condition that went missing on its way, or that is misread, must not make a write unconditional.
func TestInvalidConditionsAreRefused(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user", put("a"))

	const doubtful = "attributes.plan!=None"
	for _, filter := range []string{"", " ", "credits>=5", "attributes.credits>=", doubtful} {
		if got := gatewaytest.CheckProblem(t, r.Must(400, "DELETE", where("a", filter), "")); !slices.Equal(got, []string{"if"}) {
			t.Errorf("%q: got the fields %q, want if", filter, got)
		}
		r.mustLine(400, `{"op":"delete","user":{"id":"a"},"if":"`+filter+`"}`, "if")
	}
	r.mustLine(422, `{"op":"delete","user":{"id":"a"},"if":null}`, "if")
	r.mustLine(422, `{"op":"replace","user":`+put("a")+`,"if":"group=1"}`, "if")
	r.Must(400, "POST", "/api/user?if=group%3D1", put("b"))
	r.Must(400, "DELETE", where("a", "group=1")+"&if=group%3D2", "")
	r.Must(412, "DELETE", where("a", doubtful)+"&strict=false", "")
	r.Must(400, "DELETE", where("a", doubtful), "") // although the connection has just compiled it
	r.mustHave("a", "")
}

func TestAMisplacedOperationGetsAdvice(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	for _, body := range []string{`{"$inc":{"credits":1}}`, `{"decrement":{"attributes.credits":1}}`, `{"if":"group=1"}`} {
		if got := r.Must(422, "PATCH", "/api/user/a", body).Body; !strings.Contains(got, "computes with increment") {
			t.Errorf("%s: got %s, want advice to use increment", body, got)
		}
	}

	got := r.mustLine(400, `{"op":"update","user":{"id":"a"},"increment":{"attributes.credits":1}}`).Problem.Detail
	if !strings.Contains(got, "increment belongs inside user") {
		t.Errorf("got %q, want the right place", got)
	}
}
