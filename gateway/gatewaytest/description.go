package gatewaytest

import (
	"embed"
	"encoding/json"
	"errors"
	"maps"

	"sigs.k8s.io/yaml"
)

//go:embed pages.yaml
var pagesFile embed.FS

// attributesParameter describes the parameters attributes.KEY=TEXT.
const attributesParameter = `{"name": "attributes", "in": "query", "style": "form", "explode": true,
	"schema": {"type": "object", "additionalProperties": {"type": "string"}}}`

// CompleteDescription turns the published OpenAPI description into the one that tests hold a gateway to, in JSON. That
// one also has the routes of pages.yaml, and is more exact; see makeExact.
func CompleteDescription(published []byte) ([]byte, error) {
	var document, pages map[string]any
	text, err := pagesFile.ReadFile("pages.yaml")
	if err := errors.Join(err, yaml.Unmarshal(published, &document), yaml.Unmarshal(text, &pages)); err != nil {
		return nil, err
	}

	paths, ok := document["paths"].(map[string]any)
	if !ok {
		return nil, errors.New("the OpenAPI description has no paths")
	}
	maps.Copy(paths, pages)

	// Visit every object, except those within arrays.
	for queue := []map[string]any{document}; len(queue) > 0; queue = queue[1:] {
		object := queue[0]
		makeExact(object)
		for _, value := range object {
			if inner, ok := value.(map[string]any); ok {
				queue = append(queue, inner)
			}
		}
	}

	return json.MarshalIndent(document, "", " ")
}

// makeExact removes from one object of the description the concessions to generators and to later releases.
func makeExact(object map[string]any) {
	// A field that is not described is forbidden.
	if object["properties"] != nil && object["additionalProperties"] == nil {
		object["additionalProperties"] = false
	}

	// An NDJSON body needs no charset, and its schema is that of one line.
	if body, ok := object[ndjson+"; charset=utf-8"]; ok {
		object[ndjson] = body
	}
	if schema, _ := object["schema"].(map[string]any); schema["contentSchema"] != nil {
		object["schema"] = schema["contentSchema"]
	}

	// Attributes may be null.
	if attributes, _ := object["Attributes"].(map[string]any); attributes["type"] == "object" {
		attributes["type"] = []string{"object", "null"}
	}

	// Only the known values are valid.
	if values, ok := object["x-known-values"]; ok {
		object["enum"] = values
	}

	// Lists and counts have the parameters attributes.KEY.
	if id := object["operationId"]; id == "listUsers" || id == "countUsers" {
		parameters, _ := object["parameters"].([]any)
		object["parameters"] = append(parameters, json.RawMessage(attributesParameter))
	}
}
