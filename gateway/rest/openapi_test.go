package rest

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"tandem/gateway/gatewaytest"
	"tandem/wire/api"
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

// TestTheDescriptionSuitsGenerators looks for the forms that have broken clients in other languages.
func TestTheDescriptionSuitsGenerators(t *testing.T) {
	var document map[string]any
	text, err := os.ReadFile("page/openapi.yaml")
	if err := errors.Join(err, yaml.Unmarshal(text, &document)); err != nil {
		t.Fatal(err)
	}

	if schemes := document["security"].([]any); schemes[len(schemes)-1].(map[string]any)["token"] == nil {
		t.Error("hey-api sends a token by the last scheme, which is not the bearer's")
	}
	checkForGenerators(t, "", document)
}

var sizeOrLSN = regexp.MustCompile(`(?i)(bytes\w*|lsn)$`)

func checkForGenerators(t *testing.T, path string, value any) {
	list, _ := value.([]any)
	for _, member := range list {
		checkForGenerators(t, path, member)
	}
	v, _ := value.(map[string]any)
	for key, member := range v {
		checkForGenerators(t, path+" "+key, member)
	}

	headers, _ := v["headers"].(map[string]any)
	for described := range headers {
		for _, sent := range headerNames {
			if sent != described && strings.EqualFold(sent, described) {
				t.Errorf("%s: Python does not find the header %s if it is sent as %s", path, described, sent)
			}
		}
	}

	schema, _ := v["schema"].(map[string]any)
	isLines, isRequest := schema != nil && strings.Contains(path, api.NDJSON), strings.Contains(path, "requestBody")
	switch {
	case strings.HasSuffix(path, "schemas Attributes") && v["type"] != "object":
		t.Errorf("%s: Python sends null for an unset field that allows it, which erases all attributes", path)
	case v["type"] == "boolean" && (v["const"] != nil || v["enum"] != nil):
		t.Errorf("%s: Java does not compile with a constant boolean", path)
	case v["type"] == "integer" && sizeOrLSN.MatchString(path) && v["format"] != "int64":
		t.Errorf("%s: Java overflows without int64", path)
	case isLines && (schema["type"] != "string" || (schema["format"] == "binary") == isRequest):
		t.Errorf("%s: clients handle several lines only as a string, which is binary only in a response", path)
	case isLines && isRequest && !strings.HasSuffix(path, "charset=utf-8"):
		t.Errorf("%s: Spring sends Latin-1 without a charset", path)
	case v["in"] == "query" && schema["type"] == "object":
		t.Errorf("%s: many clients encode an object in a query wrongly", path)
	case strings.HasSuffix(path, "FeedLine properties op") && v["enum"] != nil:
		t.Errorf("%s: Python throws on a value that a later release adds to an enum", path)
	case v["in"] == "query" && v["name"] == "id" && !strings.Contains(path, idsPath):
		t.Errorf("%s: clients send nothing for an empty list of ids, which lists everybody", path)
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
			if path == api.FeedPath {
				asked += "?follow=false"
			}
			if path == eventsPath { // its body is endless; TestStatusEvents reads it
				r.Must(200, "HEAD", asked, "")
			} else if len(operation.RequestBody.Content) == 0 {
				r.Must(map[string]int{"get": 200, "put": 200, "delete": 204}[method], strings.ToUpper(method), asked, "")
			}
			for kind, body := range operation.RequestBody.Content {
				text := string(body.Example)
				if strings.HasPrefix(kind, api.NDJSON) {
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
