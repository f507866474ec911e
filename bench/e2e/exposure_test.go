package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestOpenPortsNeedConsent starts each server in an empty directory. One that accepts its settings then fails on a
// missing file, or on an address that this machine does not have.
func TestOpenPortsNeedConsent(t *testing.T) {
	t.Parallel()
	succeed(t, buildAll())
	const nodes = " --nodes db-0=127.0.0.1:1,db-1=127.0.0.1:2,db-2=127.0.0.1:3"
	const absent = " --listen 192.0.2.1:7400"

	run := func(line string) (output string, created int) {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		words := strings.Fields(line)
		command := exec.CommandContext(ctx, filepath.Join(binaries, words[0]), words[1:]...)
		command.Dir = t.TempDir()
		out, _ := command.CombinedOutput()
		entries, _ := os.ReadDir(command.Dir)

		return string(out), len(entries)
	}

	node := "node --name db-0" + nodes
	gateway := "gateway --audit-log audit" + nodes
	aggregator := "gateway aggregator --data data --gateway http://127.0.0.1:1"

	for server, remedy := range map[string]string{node: "--certs", gateway: "--tokens", aggregator: "--certs"} {
		for _, address := range []string{"", ":0", "0.0.0.0:0", "[::]:0", "192.0.2.1:7400", "localhost.invalid:7400"} {
			out, created := run(server + " --listen=" + address)
			if !strings.Contains(out, remedy) || !strings.Contains(out, "pass --insecure") || created > 0 {
				t.Errorf("%s at %q: got %d files and %q, want no files, and both remedies", server, address, created, out)
			}
		}

		for _, consent := range []string{"--insecure", "--insecure-listen", remedy + " missing"} {
			out, _ := run(server + absent + " " + consent)
			if !strings.Contains(out, "cannot listen") && !strings.Contains(out, "no such file") {
				t.Errorf("%s with %s: got %q, want the settings accepted", server, consent, out)
			}
		}
	}

	// Encryption alone admits everybody, and the containers' consent covers no credential.
	const login = " --kafka 0.0.0.0:1 --kafka-sasl plain --kafka-user ada"
	const keys = " --jwt-jwks http://0.0.0.0:1/keys --jwt-audience a --jwt-issuer i"
	for _, line := range []string{
		gateway + absent + " --certs missing --https-cert missing --https-key missing",
		gateway + absent + " --insecure-listen" + keys,
		aggregator + absent + " --insecure-listen" + login,
		aggregator + absent + " --insecure-listen --token secret",
		"tandem sink --gateway http://127.0.0.1:1" + login,
	} {
		if out, _ := run(line); !strings.Contains(out, "--insecure") {
			t.Errorf("%s: got %q, want a refusal", line, out)
		}
		if out, _ := run(line + " --insecure"); out == "" || strings.Contains(out, "--insecure") {
			t.Errorf("%s with --insecure: got %q, want another failure", line, out)
		}
	}
}
