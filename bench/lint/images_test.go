package lint

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The two Dockerfiles share a layer cache only as long as their build stages are identical.
func TestImagesShareTheirBuild(t *testing.T) {
	builds := [2][]string{}
	for i, name := range []string{"Dockerfile.gateway", "Dockerfile.db"} {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		stages := strings.Split(string(text), "\nFROM ")
		if len(stages) < 4 || !strings.HasPrefix(stages[2], "$GOLANG_IMAGE AS build\n") {
			t.Fatalf("%s does not begin with the stages imports and build", name)
		}
		builds[i] = stages[1:3]
	}
	if !slices.Equal(builds[0], builds[1]) {
		t.Errorf("the build stages differ:\n%s\n---\n%s", builds[0], builds[1])
	}
}
