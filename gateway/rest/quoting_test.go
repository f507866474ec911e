package rest

import (
	"strings"
	"testing"
)

func TestQuotingAdvice(t *testing.T) {
	for want, bodies := range map[bool][]string{
		true: {`{'id':'a'}`, `{"id": 'a'}`, `{name:"a"}`, `{"id":"a", group : 1}`, `{"attributes":{first_name:1}}`,
			`{“id”:1}`,
			`'{id:a,group:1}'`, // cmd.exe
			`{id:a,group:1}`,   // Windows PowerShell
			`{\"id\":\"a\"}`,   // escaped for those, but typed into another shell
		},
		false: {``, `{`, `{"name":"O'Neil, a: b"}`, `{"name":"O'Neil",}`, `{"name":"O'Neil`, `{"group":NaN}`,
			"{\"name\":\"a\nb: c\"}", `{"a":1 "b":2}`, `id=a&group=1`},
	} {
		for _, body := range bodies {
			if got := quotingAdvice([]byte(body)); (got != "") != want {
				t.Errorf("%s: got %q", body, got)
			}
		}
	}
}

func TestRoutesExplainWrongQuotes(t *testing.T) {
	r := newRig(t, ample, ample/2)
	for _, c := range []struct {
		status                   int
		method, path, body, want string
	}{
		{400, "POST", "/api/user", `{'group':3}`, "double quotes"},
		{400, "PUT", "/api/user/a", `{group:3}`, "double quotes"},
		{400, "PATCH", "/api/user/a", `{group:3}`, "double quotes"},
		{200, "POST", "/api/user/batch", `{op:create}`, "double quotes"},
		{400, "POST", "/admin/nodes", `{dryRun:true}`, "double quotes"},
		{400, "POST", "/admin/loss", `{dryRun:true}`, "double quotes"},
		{400, "PUT", "/api/user/a", `{id: "a"}`, "double quotes"},
		{400, "PUT", "/api/user/a", `{name: "a"}`, "double quotes"},
		{400, "PUT", "/api/user/a", `{"name":'a'}`, "double quotes"},
		{422, "PUT", "/api/user/a", `{"group":"staff"}`, "found a string"},
		{422, "PUT", "/api/user/a", `{"group":"3"}`, "found a string"},
		{200, "POST", "/api/user/batch", `{"op":"update","user":{"id":"a","group":"3"}}`, "found a string"},
	} {
		if got := r.Must(c.status, c.method, c.path, c.body).Body; !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
