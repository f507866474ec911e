package api

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestEachFunctionIsDescribedAndTested(t *testing.T) {
	places := map[string]string{
		"filter_test.go: filterMeanings[true]":  strings.Join(filterMeanings[true], " "),
		"filter_test.go: filterMeanings[false]": strings.Join(filterMeanings[false], " "),
	}
	for _, path := range []string{"docs/queries.md", "gateway/rest/page/openapi.yaml", "gateway/rest/console/index.html"} {
		text, err := os.ReadFile("../../" + path)
		if err != nil {
			t.Fatal(err)
		}
		places[path] = string(text)
	}

	for place, text := range places {
		for _, name := range slices.Concat(functions, measures) {
			if !strings.Contains(text, name+"(") {
				t.Errorf("%s shows no call of the function %s", place, name)
			}
		}
	}
}
