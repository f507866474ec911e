package main

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"tandem/cli"
	"tandem/gateway/auth"
	"tandem/gateway/command"
	"tandem/gateway/front"
	"tandem/gateway/gatewaytest/fake"
	"tandem/wire/certs"
)

const ada = `{"id":"13AE742","name":"Ada","email":"ada@example.org","group":7}`

// startSecured starts a gateway with HTTPS in front of fake nodes, as main does. It accepts the token "r" for reads and
// "w" for writes. The file "ca" in dir has the certificate to trust.
func startSecured(t *testing.T) (listen, dir string) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	ca, err := certs.NewAuthority("test", time.Now(), time.Hour)
	must(err)
	pair, err := certs.Issue(ca, certs.Wanted{Hosts: []string{"127.0.0.1"}, Life: time.Hour}, time.Now())
	must(err)
	tokens := fmt.Appendf(nil, "%x read reader\n%x write shop\n", sha256.Sum256([]byte("r")), sha256.Sum256([]byte("w")))

	// The timeouts are long enough for a busy machine.
	args := []string{"--cluster=tandem", "--deadline=20s", "--attempt-timeout=10s", "--node-timeout=20s"}
	dir = t.TempDir()
	for name, content := range map[string][]byte{"https-cert": pair.Cert, "https-key": pair.Key, "tokens": tokens} {
		must(os.WriteFile(filepath.Join(dir, name), content, 0o600))
		args = append(args, "--"+name, filepath.Join(dir, name))
	}
	must(os.WriteFile(filepath.Join(dir, "ca"), ca.Cert, 0o600))

	var c config
	_, err = kong.Must(&c, parserOptions(io.Discard, io.Discard, func(int) {})...).Parse(args)
	must(err)

	store, _, members := fake.StartCluster(t)
	service, err := startGateway(c, members, store.Layout, certs.Source{}, slog.New(slog.DiscardHandler))
	must(err)
	lookup, err := auth.Open(authConfigOf(c), service.HasKeys, service.Log)
	must(err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	clients, err := wrapListener(listener, c, service)
	must(err)

	h := newHandlers(c, service, lookup)
	server := front.Serve(clients, h.api, delegate(h.withCORS), service.Draining, service.Metrics, service.Log)
	t.Cleanup(func() { front.Shutdown(server) })

	listen = listener.Addr().String()
	if !fake.Eventually(func() bool { health, err := command.Probe(listen, true); return err == nil && health.Ready }) {
		t.Fatal("the health check does not pass over HTTPS")
	}
	return listen, dir
}

// TestCommandsSendAToken also checks that commands fail immediately without a sufficient token.
func TestCommandsSendAToken(t *testing.T) {
	listen, dir := startSecured(t)
	users, token := filepath.Join(dir, "users.ndjson"), filepath.Join(dir, "token")
	if err := errors.Join(os.WriteFile(users, []byte(ada), 0o600), os.WriteFile(token, []byte("w\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	access := []string{"--gateway", "https://" + listen, "--ca", filepath.Join(dir, "ca")}
	plain := "http://" + listen
	t.Setenv("TANDEM_TOKEN", "")
	for _, c := range []struct {
		name  string
		args  []string
		token string // the token that the command finds in its environment
		want  int
		says  string
	}{
		{"import", []string{users}, "", cli.ExitIncomplete, "401"},
		{"import", []string{users}, "r", cli.ExitIncomplete, "403"},
		{"import", []string{users, "--token-file", token}, "", 0, ""},
		{"export", nil, "", cli.ExitIncomplete, "401"},
		{"export", []string{"--token", "r"}, "", 0, "13AE742"},
		{"status", []string{"-o", "json"}, "", cli.ExitUnreachable, "401"},
		{"status", []string{"-o", "json", "--token-file", filepath.Join(dir, "none")}, "r", cli.ExitUnreachable, "no such file"},
		{"status", []string{"-o", "json", "--gateway", plain}, "r", cli.ExitUnreachable, "HTTPS"},
		{"export", []string{"--gateway", plain}, "r", cli.ExitIncomplete, "HTTPS"},
		{"import", []string{users, "--gateway", plain}, "w", cli.ExitIncomplete, "HTTPS"},
	} {
		t.Setenv("TANDEM_TOKEN", c.token)
		out := bytes.Buffer{}
		got := cli.Run(slices.Concat([]string{c.name}, access, c.args), nil, &out, &out) // the last --gateway wins
		if got != c.want || !strings.Contains(out.String(), c.says) {
			t.Errorf("%v with %q: %d, expected %d and %q: %s", c.args, c.token, got, c.want, c.says, out.String())
		}
	}
	t.Setenv("TANDEM_TOKEN", "r")
	out := bytes.Buffer{}
	if got := cli.Run(append([]string{"status", "-o", "json"}, access...), nil, &out, &out); got == cli.ExitUnreachable {
		t.Errorf("status: %s", out.String())
	}
}
