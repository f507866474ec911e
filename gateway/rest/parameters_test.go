package rest

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"tandem/wire/api"
)

func TestParameters(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "offset=0": "", "limit=1": "", "limit=1000": "", "after=": "", "after=" + api.EncodeCursor("13AE742"): "",
		"offset=9223372036854775807": "", "other=1": "other",
		"offset=": "offset", "offset=-1": "offset", "offset=+1": "offset", "offset=x": "offset", "offset=1.5": "offset",
		"offset=18446744073709551616": "offset",
		"limit=":                      "limit", "limit=0": "limit", "limit=1001": "limit", "limit=x": "limit", "limit=0&offset=x": "offset limit",
		"offset=1&offset=1": "offset", "limit=1&limit=2": "limit", "b=&a=1&limit=0": "a b limit",
		"after=nonsense": "after", "after=%25": "after", "after=" + api.EncodeCursor("a/b"): "after",
		"after=" + api.EncodeCursor(""): "after", "after=" + api.EncodeCursor("count"): "after",
		"after=" + api.EncodeCursor("a") + "=": "after", "offset=1&after=": "after", "after=&after=": "after",
	} {
		values, odd, refused := parseQuery(text, []string{"offset", "limit", "after"})
		q, bad := api.ParseListQuery(values)
		if refused != nil {
			t.Fatalf("%q: %s", text, refused.detail)
		}
		got := []string{}
		for _, f := range append(odd, bad...) {
			got = append(got, f.Field)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q: got errors for %q, want %q", text, got, want)
		}
		if want == "" && (q.Limit < 1 || q.Limit > 1000) {
			t.Errorf("%q: got the limit %d, want 1 to 1000", text, q.Limit)
		}
	}
}

func TestOpenAPIHasTheParametersOfListsAndCounts(t *testing.T) {
	type parameter struct {
		Ref      string `json:"$ref"`
		Name, In string
	}
	var document struct {
		Paths map[string]struct {
			Get struct{ Parameters []parameter }
		}
		Components struct{ Parameters map[string]parameter }
	}
	text, err := os.ReadFile("page/openapi.yaml")
	if err := errors.Join(err, yaml.Unmarshal(text, &document)); err != nil {
		t.Fatal(err)
	}

	accepted := api.ParameterNames()
	for _, route := range []string{usersPath, countPath} {
		described := []string{api.AttributePrefix + "*"} // OpenAPI has no such names, so the route's text describes it
		for _, p := range document.Paths[route].Get.Parameters {
			if p.Ref != "" {
				p = document.Components.Parameters[strings.TrimPrefix(p.Ref, "#/components/parameters/")]
			}
			if p.In == "query" {
				described = append(described, p.Name)
			}
		}

		for _, name := range accepted {
			if !slices.Contains(described, name) {
				t.Errorf("add the parameter %s to GET %s in gateway/rest/page/openapi.yaml", name, route)
			}
		}
		for _, name := range described {
			if !slices.Contains(accepted, name) {
				t.Errorf("GET %s refuses %s; add it to Parameters in wire/api/parameters.go", route, name)
			}
		}
	}
}

// TestEveryWrongParameterIsNamed checks that one response lists unknown, repeated and non-numeric parameters.
func TestEveryWrongParameterIsNamed(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	for path, says := range map[string][]string{
		"/api/user?offset=-1&limit=abc&foo=1":    {`"field":"foo"`, `"field":"offset"`, `"field":"limit"`},
		"/api/user?limit=0&offset=1&offset=2":    {`"field":"offset","detail":"repeated`, `"field":"limit"`},
		"/api/user?foo=1":                        {"expected one of [id offset limit after email group include"},
		"/api/user/count?foo=1&group=x":          {`"field":"foo"`, "expected one of [offset limit after email ", `"field":"group"`},
		"/livez?verbose":                         {`"field":"verbose"`, "takes none"},
		"/readyz?verbose&foo":                    {`"field":"foo"`, "expected one of [verbose]"},
		"/metrics?foo=1&name%5B%5D=tandem_build": {`"field":"foo"`, "expected one of [name[]]"},
	} {
		got := r.Must(400, "GET", path, "").Body
		for _, text := range says {
			if !strings.Contains(got, text) {
				t.Errorf("%s: %s, expected %q", path, got, text)
			}
		}
	}
}
