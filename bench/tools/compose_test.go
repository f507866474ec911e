package tools

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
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
				var project *types.Project
				if err == nil {
					project, err = options.LoadProject(t.Context())
				}
				if err != nil {
					t.Fatalf("%s with %s and the profiles %s: %v", files, settings, profiles, err)
				}
				checkComposeDefaults(t, project)
			}
		}
	}
}

// checkComposeDefaults checks that a project opens no port to the network, and consents to nothing but its own ports.
func checkComposeDefaults(t *testing.T, project *types.Project) {
	for name, service := range project.Services {
		for _, port := range service.Ports {
			if port.HostIP != "127.0.0.1" {
				t.Errorf("%s publishes port %d on %q", name, port.Target, port.HostIP)
			}
		}
		if _, consents := service.Environment["TANDEM_INSECURE"]; consents {
			t.Errorf("%s would also send credentials in the clear", name)
		}
	}
}
