package e2e

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// TestExitCodesOfInvalidSettings checks that invalid settings result in exit code 80, on which the systemd units do not
// restart a program. A failure that may go away by itself must have another code.
func TestExitCodesOfInvalidSettings(t *testing.T) {
	t.Parallel()
	succeed(t, buildAll())
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	succeed(t, err)
	defer taken.Close()

	at := taken.Addr().String()
	ring := "nodes: [a=127.0.0.1:1, b=127.0.0.1:2, c=127.0.0.1:3]\n"
	file := []string{"--config", "settings.yaml"}
	for program, valid := range map[string]string{"node": ring + "name: a\n", "gateway": ring} {
		for _, c := range []struct {
			text string
			args []string
			want int
		}{
			{"", []string{"--config", "missing.yaml"}, 80},
			{"listen: [", file, 80},
			{valid + "shards: many", file, 80},
			{valid + "shards: 0", file, 80},
			{valid + "listen: localhost", file, 80},
			{valid + "tls-ca: ca.crt", file, 80},
			{valid + "listen: " + at, file, 1},
			{"listen: [", []string{"--config", "settings.yaml", "--health"}, 1},
			{"", []string{"--shards", "0"}, 1},
			{"", []string{"--shards", "many"}, 80},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			command := exec.CommandContext(ctx, filepath.Join(binaries, program), c.args...)
			command.Dir = t.TempDir()
			if err := os.WriteFile(filepath.Join(command.Dir, "settings.yaml"), []byte(c.text), 0o600); err != nil {
				t.Fatal(err)
			}

			out, _ := command.CombinedOutput() // only the exit code matters
			cancel()
			if got := command.ProcessState.ExitCode(); got != c.want {
				t.Errorf("%s %v with %q: exit code %d, expected %d: %s", program, c.args, c.text, got, c.want, out)
			}
		}
	}
}
