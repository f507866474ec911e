package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"tandem/cli/dev"
	"tandem/client"
)

// TestClientGuide sets up a module outside the checkout as docs/client.md says, and runs the page's program without cgo.
func TestClientGuide(t *testing.T) {
	t.Parallel()
	page := readManual(t, "docs/client.md")
	block := func(language string) string {
		return regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(page)[1]
	}

	checkout, err := filepath.Abs("../..")
	succeed(t, err)
	dir := t.TempDir()
	app := filepath.Join(dir, "app")
	succeed(t, os.Symlink(checkout, filepath.Join(dir, "tandem")))
	succeed(t, os.Mkdir(app, 0o700))

	run := func(script string) string {
		shell := exec.Command("sh", "-ec", script)
		shell.Dir, shell.Env = app, append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-buildvcs=false -trimpath", "GOWORK=off")
		var complaints strings.Builder
		shell.Stderr = &complaints
		out, err := shell.Output()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, complaints.String())
		}
		return string(out)
	}
	run(block("sh"))
	succeed(t, os.WriteFile(filepath.Join(app, "main.go"), []byte(block("go")), 0o600))

	// Each run of the program first declares everything, as the page shows.
	c := startTest(t, 3)
	declare := `package main; import ("fmt"; "time"; "tandem/client/httpapi")
		func init() { if err := declare("` + c.plan.HTTP + `", ""); err != nil { panic(err) } }
		` + regexp.MustCompile("(?s)(func declare.*?)```").FindStringSubmatch(page)[1]
	succeed(t, os.WriteFile(filepath.Join(app, "declare.go"), []byte(declare), 0o600))

	want := ""
	for _, url := range c.clientURLs() {
		want += "Alan Turing\n"
		if got := run("go run . " + url); got != want {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
	c.expectTandem("index list", 0, "attributes.orgs", "verified")
	c.expectTandem("private list", 0, "password")
}

func TestClientWithCertificates(t *testing.T) {
	if ranInOwnProcess(t) {
		return
	}

	succeed(t, buildAll())
	dir := filepath.Join(t.TempDir(), "certs")
	for _, words := range [][]string{{"certs", "init"}, {"certs", "issue", "client", "billing"}} {
		if out, err := exec.Command(filepath.Join(binaries, "node"), append(words, "--dir", dir)...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", words, err, out)
		}
	}
	t.Setenv(dev.CertsVariable, dir)
	addrs := startTest(t, 3).plan.Addrs
	ctx, url, options := t.Context(), "tandem://"+strings.Join(addrs, ","), client.Options{CertDir: filepath.Join(dir, "billing")}
	before := len(libraryGoroutines())

	c := connect(t, url, options)
	clientLifeOfAUser(t, c)
	succeed(t, c.Close())

	wantClass(t, errOf(client.Connect(ctx, url+"?shards=48", options)), client.ErrInvalid, "")
	wantClass(t, errOf(client.Connect(ctx, url, client.Options{CertDir: filepath.Join(dir, "gateway")})), client.ErrInvalid, "")
	if _, err := client.Connect(ctx, url, client.Options{}); !strings.Contains(fmt.Sprint(err), "CertDir") {
		t.Errorf("without a certificate: got %v, want the advice to give one", err)
	}
	awaitNoMoreGoroutines(t, before)
}
