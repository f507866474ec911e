package lint

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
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

// An image from scratch has no other place for the licence of the glibc in its programs.
func TestImagesHaveTheirLicenses(t *testing.T) {
	for name, source := range map[string]string{"Dockerfile.gateway": "licenses", "Dockerfile.db": "build"} {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		want := "\nCOPY --from=" + source + " /out/doc/ "
		for stage := range strings.SplitSeq(string(text), "\nFROM ") {
			if strings.Contains(stage, "\nENTRYPOINT ") && !strings.Contains(stage, want) {
				t.Errorf("%s: an image lacks %q:\n%s", name, want, stage)
			}
		}
	}
}

// Compose builds services in parallel, and two builds of one tag fail with the containerd image store.
func TestComposeBuildsEachTagOnce(t *testing.T) {
	builders := map[string]string{}
	for _, name := range []string{"docker-compose.yaml", "docker-compose.tls.yaml"} {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}

		var file struct {
			Services map[string]struct {
				Image string
				Build any
			}
		}
		if err := yaml.Unmarshal(text, &file); err != nil {
			t.Fatal(err)
		}

		for service, s := range file.Services {
			if s.Build == nil {
				continue
			}
			if other, isBuilt := builders[s.Image]; isBuilt {
				t.Errorf("%s and %s both build %q", other, service, s.Image)
			}
			builders[s.Image] = service
		}
	}

	if builders["tandem-db"] == "" {
		t.Errorf("no service builds the nodes' image: %v", builders)
	}
}
