package rest

import (
	"bytes"
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"tandem/gateway/api"
	"tandem/gateway/gatewaytest"
)

// description is the part of page/openapi.yaml that these tests read directly.
type description struct {
	Paths map[string]map[string]struct {
		Parameters []struct {
			Ref, Name, In string
			Example       any
		}
		RequestBody struct {
			Content map[string]struct{ Example json.RawMessage }
		}
		Responses map[string]any
	}
}

func readDescription(t *testing.T) (d description) {
	text, err := os.ReadFile("page/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	// Drop path-level parameters, which would be parsed as an operation.
	text = regexp.MustCompile(`(?m)^    parameters:\n(      .*\n)+`).ReplaceAll(text, nil)
	if text, err = gatewaytest.CompleteDescription(text); err != nil {
		t.Fatal(err)
	}
	if err = json.Unmarshal(text, &d); err != nil {
		t.Fatal(err)
	}
	return d
}

// TestEveryRouteIsDescribed also checks that every described route exists.
func TestEveryRouteIsDescribed(t *testing.T) {
	parameter := regexp.MustCompile(`:\w+|\{\w+\}`)
	there, wanted := []string{}, []string{}
	for path, methods := range readDescription(t).Paths {
		for method := range methods {
			there = append(there, strings.ToUpper(method)+" "+parameter.ReplaceAllString(path, "*"))
		}
	}
	for _, r := range routes {
		wanted = append(wanted, r.method+" "+parameter.ReplaceAllString(r.path, "*"))
	}
	slices.Sort(there)
	slices.Sort(wanted)
	if !slices.Equal(there, wanted) {
		t.Errorf("described are\n%q\nserved\n%q", there, wanted)
	}
}

// TestTheExamplesRun runs the examples in the OpenAPI description unchanged, from create to delete.
func TestTheExamplesRun(t *testing.T) {
	t.Parallel()
	r, d := newRig(t, ample, ample/2), readDescription(t)
	examples := 0
	for _, method := range []string{"post", "get", "put", "patch", "delete"} {
		for path, methods := range d.Paths {
			operation, there := methods[method]
			// These fake nodes have no text port, which /admin/ needs. The tests that use newNodesRig cover those
			// routes.
			if !there || strings.HasPrefix(path, "/admin/") {
				continue
			}
			asked := strings.NewReplacer("{id}", "13AE742", "modules/{file}", "modules/api.js",
				"{file}", "swagger-ui.css").Replace(path)
			if path == eventsPath { // its body is endless; TestStatusEvents reads it
				r.Must(200, "HEAD", asked, "")
			} else if len(operation.RequestBody.Content) == 0 {
				r.Must(map[string]int{"get": 200, "put": 200, "delete": 204}[method], strings.ToUpper(method), asked, "")
			}
			for kind, body := range operation.RequestBody.Content {
				text := string(body.Example)
				if kind == api.NDJSON {
					if err := json.Unmarshal(body.Example, &text); err != nil {
						t.Fatal(err)
					}
				}
				got := r.Do(strings.ToUpper(method), asked, text, "Content-Type", kind)
				if examples++; got.Status/100 != 2 || len(body.Example) == 0 {
					t.Errorf("%s %s %s: %d %s", method, path, body.Example, got.Status, got.Body)
				}
			}
		}
	}
	if examples < 3 {
		t.Errorf("%d examples", examples)
	}
}

// TestTheDescriptionIsServed checks that YAML and JSON agree, and that the page and all its assets are served.
func TestTheDescriptionIsServed(t *testing.T) {
	t.Parallel()
	r := newRig(t, ample, ample/2)
	kept, err := os.ReadFile("page/openapi.yaml")
	asYAML, asJSON := r.Must(200, "GET", "/openapi.yaml", ""), r.Must(200, "GET", "/openapi.json", "")
	same, wrong := yaml.YAMLToJSON([]byte(asYAML.Body))
	if err != nil || wrong != nil || asYAML.Body != string(kept) || string(same) != strings.TrimSpace(asJSON.Body) ||
		asYAML.Header.Get("Content-Type") != "application/yaml" || asJSON.Header.Get("Content-Type") != "application/json" {
		t.Errorf("%v %v %v %v", err, wrong, asYAML.Header, asJSON.Header)
	}
	page := r.Must(200, "GET", "/docs", "")
	parts := regexp.MustCompile(`(?:src|href)="([^"]+)"`).FindAllStringSubmatch(page.Body, -1)
	if len(parts) < 5 {
		t.Errorf("%d parts", len(parts))
	}
	for _, part := range parts {
		got := r.Must(200, "GET", "/"+part[1], "")
		packed := r.Must(200, "GET", "/"+part[1], "", "Accept-Encoding", "gzip")
		if packed.Header.Get("Content-Encoding") == "gzip" && unpacked(t, packed) != got.Body ||
			got.Header.Get("Content-Encoding") != "" || strings.Contains(part[1], ":") {
			t.Errorf("%s: %v, %v", part[1], got.Header, packed.Header)
		}
		if strings.HasSuffix(part[1], ".js") != bytes.Contains([]byte(got.Header.Get("Content-Type")), []byte("javascript")) {
			t.Errorf("%s: %v", part[1], got.Header)
		}
	}
	for _, name := range []string{"nothing", "swagger-ui.css.gz", "embed.go", "..", "%2e%2e%2fdocs.go"} {
		r.Must(404, "GET", "/docs/"+name, "")
	}
}
