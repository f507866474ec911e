package rest

import (
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"tandem/gateway/gatewaytest"
	"tandem/router"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

// withAttributes returns a user as JSON. It has no attributes if they are "".
func withAttributes(id, attributes string) string {
	if attributes == "" {
		return put(id)
	}
	return strings.TrimSuffix(put(id), "}") + `,"attributes":` + attributes + "}"
}

func lineOf(op, user string) string { return `{"op":"` + op + `","user":` + user + "}" }

// mustHave checks the exact bytes of a user that was made with withAttributes.
func (r *rig) mustHave(id, attributes string) {
	r.T.Helper()
	if got, want := r.Must(200, "GET", "/api/user/"+id, "").Body, withAttributes(id, attributes)+"\n"; got != want {
		r.T.Errorf("got %.300s, want %.300s", got, want)
	}
}

// mustLine sends a batch of one line, and checks its status and its invalid fields.
func (r *rig) mustLine(status int, line string, fields ...string) lineResult {
	r.T.Helper()
	result := r.batch(line)[0]

	var got []string
	for _, e := range result.Problem.Errors {
		got = append(got, e.Field)
	}
	if result.Status != status || !slices.Equal(got, fields) {
		r.T.Errorf("%.200s: got %.300v, want %d with the fields %q", line, result, status, fields)
	}
	return result
}

// mustRefuse checks that every kind of write of a user with the id "a" gets 422 for one field.
func (r *rig) mustRefuse(user, field string) {
	r.T.Helper()
	for method, path := range map[string]string{"POST": "/api/user", "PUT": "/api/user", "PATCH": "/api/user/a"} {
		if got := gatewaytest.CheckProblem(r.T, r.Must(422, method, path, user)); !slices.Equal(got, []string{field}) {
			r.T.Errorf("%s %.200s: got the fields %.200q, want %s", method, user, got, field)
		}
	}
	for _, op := range []string{"create", "update", "replace"} {
		r.mustLine(422, lineOf(op, user), field)
	}
}

func TestAttributesComeBackAsTheyWereSent(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)

	for i, c := range []struct{ sent, want string }{
		{`{"z":1.50,"y":-0,"x":1E+2,"big":123456789012345678901234567890,"tiny":0.10000000000000000001}`, "same"},
		{`{"text":"<é😀&` + "\u2028" + `>\"\\\n\u0000","":true,"a.b/~":[],"empty":{}}`, "same"},
		{`{"none":null,"list":[null,{"none":null}]}`, "same"},
		{`{ "\u0061" : [ 1 , "\u00e9\/" ] }`, `{"a":[1,"é/"]}`},
		{`{ }`, ""},
		{`null`, ""},
	} {
		if c.want == "same" {
			c.want = c.sent
		}

		id := fmt.Sprint("u", i)
		if got := r.Must(201, "POST", "/api/user", withAttributes(id, c.sent)).Body; got != withAttributes(id, c.want)+"\n" {
			t.Errorf("%s: got %s", c.sent, got)
		}
		r.Must(200, "PATCH", "/api/user/"+id, `{"name":"n","attributes":{}}`)
		r.mustHave(id, c.want)
		r.mustLine(201, lineOf("create", withAttributes("b"+id, c.sent)))
		r.mustHave("b"+id, c.want)

		for _, path := range []string{"/api/user", "/api/user?id=" + id, api.FeedPath + "?follow=false"} {
			if strings.HasPrefix(path, api.FeedPath) {
				c.want = strings.ReplaceAll(c.want, "\u2028", `\u2028`)
			}
			if got := r.Must(200, "GET", path, "").Body; !strings.Contains(got, withAttributes(id, c.want)) {
				t.Errorf("%s lacks %s: %s", path, c.want, got)
			}
		}
	}
}

// mergeExamples are from appendix A of RFC 7396: a target, a patch and the result. "null" stands for a removed target.
var mergeExamples = [][3]string{
	{`{"a":"b"}`, `{"a":"c"}`, `{"a":"c"}`},
	{`{"a":"b"}`, `{"b":"c"}`, `{"a":"b","b":"c"}`},
	{`{"a":"b"}`, `{"a":null}`, `{}`},
	{`{"a":"b","b":"c"}`, `{"a":null}`, `{"b":"c"}`},
	{`{"a":["b"]}`, `{"a":"c"}`, `{"a":"c"}`},
	{`{"a":"c"}`, `{"a":["b"]}`, `{"a":["b"]}`},
	{`{"a":{"b":"c"}}`, `{"a":{"b":"d","c":null}}`, `{"a":{"b":"d"}}`},
	{`{"a":[{"b":"c"}]}`, `{"a":[1]}`, `{"a":[1]}`},
	{`["a","b"]`, `["c","d"]`, `["c","d"]`},
	{`{"a":"b"}`, `["c"]`, `["c"]`},
	{`{"a":"foo"}`, `null`, `null`},
	{`{"a":"foo"}`, `"bar"`, `"bar"`},
	{`{"e":null}`, `{"a":1}`, `{"e":null,"a":1}`},
	{`"an array is refused"`, `{"a":"b","c":null}`, `{"a":"b"}`},
	{`{}`, `{"a":{"bb":{"ccc":null}}}`, `{"a":{"bb":{}}}`},
}

func TestUpdatesMergeAttributes(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)

	// Each example is tried under a key, and also as the attributes themselves if it can be.
	var cases [][3]string
	for _, e := range mergeExamples {
		nested := `{"k":` + e[2] + "}"
		if e[2] == "null" {
			nested = ""
		}
		cases = append(cases, [3]string{`{"k":` + e[0] + "}", `{"k":` + e[1] + "}", nested})

		if e[2] == "null" || e[2] == "{}" {
			e[2] = ""
		}
		if e[0][0] == '{' && e[1][0] == '{' {
			cases = append(cases, e)
		}
	}

	for name, update := range map[string]func(id, user string){
		"put":   func(_, user string) { r.Must(200, "PUT", "/api/user", user) },
		"patch": func(id, user string) { r.Must(200, "PATCH", "/api/user/"+id, user) },
		"batch": func(_, user string) { r.mustLine(200, lineOf("update", user)) },
	} {
		for i, c := range cases {
			id := fmt.Sprint(name, i)
			r.Must(201, "POST", "/api/user", withAttributes(id, c[0]))
			update(id, `{"id":"`+id+`","attributes":`+c[1]+"}")
			r.mustHave(id, c[2])
		}
	}

	r.Must(201, "POST", "/api/user", withAttributes("array", `{"k":[1,2]}`))
	r.Must(422, "PATCH", "/api/user/array", `{"attributes":{"k":{"a":"b","c":null}}}`)
}

func TestNullRemovesAllAttributesOnlyInADeclaredMergePatch(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user", withAttributes("a", `{"plan":"pro"}`))

	const update = `{"id":"a","name":"n","attributes":null}`
	r.Must(422, "PUT", "/api/user", update)
	r.Must(422, "PUT", "/api/user/a", update)
	r.Must(422, "PATCH", "/api/user/a", update)
	r.Must(422, "PATCH", "/api/user/a", update, "Content-Type", "application/json")
	r.mustLine(422, lineOf("update", update), "attributes")
	r.mustHave("a", `{"plan":"pro"}`)

	r.Must(200, "PATCH", "/api/user/a", update, "Content-Type", "Application/Merge-Patch+JSON; charset=utf-8")
	r.mustHave("a", "")
}

// nestedTo returns attributes of the given depth. All levels but the first are written with open and end.
func nestedTo(depth int, open, end string) string {
	return `{"a":` + strings.Repeat(open, depth-1) + "1" + strings.Repeat(end, depth-1) + "}"
}

func TestInvalidAttributesAreRefusedWithTheirPlace(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	r.Must(201, "POST", "/api/user", withAttributes("b", nestedTo(16, "[", "]")))
	r.mustHave("b", nestedTo(16, "[", "]"))
	r.mustLine(201, lineOf("create", put("a")))
	r.mustLine(200, lineOf("update", withAttributes("a", nestedTo(16, `{"a":`, "}"))))

	for _, depth := range []int{17, 20_000} {
		r.mustRefuse(withAttributes("a", nestedTo(depth, `{"a":`, "}")), "attributes"+strings.Repeat(".a", 16))
		r.mustRefuse(withAttributes("a", nestedTo(depth, "[", "]")), "attributes.a"+strings.Repeat(".0", 15))
	}
	for attributes, field := range map[string]string{
		`{"role":1,"role":1}`:                 "attributes.role",
		`{"role":1,"r\u006fle":null}`:         "attributes.role",
		`{"address":{"city":"a","city":"b"}}`: "attributes.address.city",
		`{"list":[0,{"a/b~":1,"a/b~":2}]}`:    "attributes.list.1.a/b~",
		`[]`:                                  "attributes",
		`"{}"`:                                "attributes",
		`1`:                                   "attributes",
		`{"role":"admin"},"role":"admin"`:     "role",
		`{"role":"admin"},"Attributes":{}`:    "Attributes",
		`{},"created":"2026-01-31T09:30:00Z"`: "created",
	} {
		r.mustRefuse(withAttributes("a", attributes), field)
	}

	r.Must(400, "PATCH", "/api/user/a", `{"attributes":{"a":}}`)
	r.mustLine(422, lineOf("delete", `{"id":"a","attributes":{}}`), "user")
	r.mustHave("a", nestedTo(16, `{"a":`, "}"))
}

func TestAttributesCountTowardsTheSizeAfterTheMerge(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	ofSize := func(key string, size int) string {
		return `{"` + key + `":"` + strings.Repeat("x", size-len(key)-7) + `"}`
	}
	const room = shard.MaxText - len("n") - len("e")

	r.Must(201, "POST", "/api/user", withAttributes("a", ofSize("a", room)))
	r.mustRefuse(withAttributes("a", ofSize("a", room+1)), "attributes")
	r.mustRefuse(withAttributes("a", ofSize("a", 6*room)), "attributes")
	for _, patch := range []string{`{"attributes":{"b":1}}`, `{"name":"nn"}`} {
		got := gatewaytest.CheckProblem(t, r.Must(422, "PATCH", "/api/user/a", patch))
		if !slices.Equal(got, []string{"attributes"}) {
			t.Errorf("%s: got the fields %q", patch, got)
		}
	}
	r.mustHave("a", ofSize("a", room))

	// This patch is larger than any user, but its result fits.
	r.Must(200, "PATCH", "/api/user/a", `{"attributes":{"a":null,`+ofSize("b", room)[1:]+"}")
	r.mustHave("a", ofSize("b", room))
}

func TestUnsupportedWriteIsRefusedUnlessAnAttemptIsOpen(t *testing.T) {
	for _, c := range []struct {
		op        shard.Op
		uncertain int
		want      string
	}{
		{shard.Replace, 0, api.CodeNeedsUpgrade}, {shard.Replace, 2, api.CodeUncertain},
		{shard.EraseUser, 0, api.CodeChangeRefused}, {shard.EraseUser, 2, api.CodeUncertain},
	} {
		var op router.Operation
		op.Message.Op = c.op
		op.Outcome.Err = fmt.Errorf("%w: %w", router.ErrRejected, router.ErrUnsupported)
		op.Outcome.UncertainAttempts = c.uncertain

		if got := outcomeResponse("a", &op, 200, api.Include{}, nil).code; got != c.want {
			t.Errorf("%v with %d uncertain attempts: got %s, want %s", c.op, c.uncertain, got, c.want)
		}
	}
}

func TestAttributeValuesAreNeverRecorded(t *testing.T) {
	t.Parallel()
	const secret = "hunter2"
	r := newRig(t, ample, ample/2)
	r.nodes[0].SetHook(always(wire.Write, func(*wire.Message) *wire.Message {
		return &wire.Message{Kind: wire.Error, Code: wire.BadRequest, Text: "no"}
	}))

	// Every request is slow, traced and audited.
	auditFile, err := os.CreateTemp(t.TempDir(), "audit")
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	spans := tracetest.NewSpanRecorder()
	tracer := sdk.NewTracerProvider(sdk.WithSpanProcessor(spans)).Tracer("test")
	service, nodes := *r.service, *r.service.Router
	nodes.Config.SlowRequest, nodes.Config.Traced = 0, true
	service.Router, service.Config.SlowRequest = &nodes, 0
	service.Log = slog.New(slog.NewTextHandler(&log, nil))
	service.Traces = &Tracer{gateway: tracer, newNode: func(string) trace.Tracer { return tracer },
		Queue: make(chan tracedRequest, 100)}
	service.Audit = startAuditLog(auditFile, nil, service.Log)
	handler := Routes(&service)

	id, valid := r.idLedBy(1, "a"), `{"key":"`+secret+`"}`
	for _, c := range []struct {
		status             int
		method, path, body string
	}{
		{201, "POST", "", withAttributes(id, valid)},
		{409, "POST", "", withAttributes(id, valid)},
		{500, "POST", "", withAttributes(r.idLedBy(0, "a"), valid)},
		{422, "PUT", "", withAttributes(id, `{"key":"`+secret+`","key":"`+secret+`"}`)},
		{400, "PUT", "", withAttributes(id, `{"key":"`+secret+`\x"}`)},
		{200, "PATCH", "/" + id, withAttributes(id, valid)},
		{200, "POST", "/batch", lineOf("replace", withAttributes(id, valid)) + "\n" + valid},
		{200, "GET", "/" + id, ""},
		{200, "GET", "", ""},
	} {
		request, got := httptest.NewRequest(c.method, "/api/user"+c.path, strings.NewReader(c.body)), httptest.NewRecorder()
		request.Header.Set("Traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
		if handler.ServeHTTP(got, request); got.Code != c.status {
			t.Errorf("%+v: got %d %s", c, got.Code, got.Body)
		}
	}

	close(service.Traces.Queue)
	RunTracer(service.Traces)
	var traces string
	for _, s := range spans.Ended() {
		traces += fmt.Sprintln(s.Name(), s.Attributes(), s.Status(), s.Events())
	}

	for name, c := range map[string]struct{ text, has string }{
		"log":       {log.String(), "request failed"},
		"traces":    {traces, "POST create"},
		"metrics":   {r.Must(200, "GET", "/metrics", "").Body, `"batch"`},
		"audit log": {fmt.Sprint(readAudit(t, service.Audit, auditFile.Name())), "replace"},
	} {
		if !strings.Contains(c.text, c.has) || strings.Contains(c.text, secret) {
			t.Errorf("the %s must have %q but not %q: %.3000s", name, c.has, secret, c.text)
		}
	}
}
