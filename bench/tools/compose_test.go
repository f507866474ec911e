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

// checkComposeDefaults checks that a project opens no port to the network, consents to nothing but its own ports, and
// keeps the backups where "down -v" leaves them.
func checkComposeDefaults(t *testing.T, project *types.Project) {
	for name, service := range project.Services {
		for _, port := range service.Ports {
			if port.HostIP != "127.0.0.1" {
				t.Errorf("%s publishes port %d on %q", name, port.Target, port.HostIP)
			}
		}
		for _, mount := range service.Volumes {
			if mount.Target == "/backups" && mount.Type != types.VolumeTypeBind {
				t.Errorf("%s has the backups in a %s", name, mount.Type)
			}
		}
		if _, consents := service.Environment["TANDEM_INSECURE"]; consents {
			t.Errorf("%s would also send credentials in the clear", name)
		}
	}
}
