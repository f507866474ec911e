package tools

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
)

// TestComposeFilesLoad reads every documented combination of files, settings and profiles with the loader of current
// Docker Compose. The tests with containers may use docker-compose 1.29, which accepts more.
func TestComposeFilesLoad(t *testing.T) {
	const base, tls = "../../docker-compose.yaml", "../../docker-compose.tls.yaml"
	app := filepath.Join(t.TempDir(), "app.yaml")
	if err := os.WriteFile(app, find(t, "docs/compose.md", "```yaml\n(.*?)```"), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, files := range [][]string{{base}, {base, tls}, {base, tls, app}} {
		for _, settings := range []string{os.DevNull, "../../events.env"} {
			for _, profiles := range [][]string{nil, {"grow"}, {"load"}, {"observability"}, {"*"}} {
				options, err := cli.NewProjectOptions(files, cli.WithName("tandem"), cli.WithEnvFiles(settings),
					cli.WithDotEnv, cli.WithDefaultProfiles(profiles...))
				if err == nil {
					_, err = options.LoadProject(t.Context())
				}
				if err != nil {
					t.Errorf("%s with %s and the profiles %s: %v", files, settings, profiles, err)
				}
			}
		}
	}
}
