package certtool

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"tandem/shard"
	"tandem/wire/certs"
)

// madeCerts creates a cluster's certificates, and returns the command that did so and their directory.
func madeCerts(t *testing.T) (initCerts, string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "certs")
	c := initCerts{issueFlags: issueFlags{Dir: dir, Days: 100}, Cluster: "test", Nodes: []string{"db-0", "db-1"},
		Gateways: []string{"gw"}, Hosts: []string{"localhost", "10.1.1.1"}, CADays: 1000}
	if err := c.Run(); err != nil {
		t.Fatal(err)
	}
	return c, dir
}

// One command creates all of a cluster's certificates. It never overwrites them, and only the owner can read the keys.
func TestInitCreatesAllCertificates(t *testing.T) {
	c, dir := madeCerts(t)
	keys, _ := filepath.Glob(filepath.Join(dir, "*", certs.KeyName))
	if len(keys) != 5 {
		t.Errorf("got keys %v, want 5", keys)
	}
	for _, key := range keys {
		if info, err := os.Stat(key); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: got mode %v, error %v; want 0600", key, info.Mode(), err)
		}
	}
	if err := c.Run(); !errors.Is(err, errCerts) || !strings.Contains(err.Error(), "already exists") {
		t.Errorf("second init: got %v, want an error that the files already exist", err)
	}
	if c.IfMissing = true; c.Run() != nil {
		t.Error("second init with --if-missing failed")
	}
	more := issueCerts{issueFlags{Dir: dir, Days: 1000000}, "test", shard.RoleDebug, "ada"}
	if err := more.Run(); err != nil {
		t.Error(err)
	}
	if err := more.Run(); !errors.Is(err, errCerts) {
		t.Errorf("issuing the same certificate twice: got %v, want errCerts", err)
	}
	for _, name := range []string{caDirName, restDirName, "a/b", ""} {
		if more.Name = name; more.Run() == nil {
			t.Errorf("the invalid name %q was accepted", name)
		}
	}
	found, err := listCerts(dir)
	if err != nil || len(found) != 6 {
		t.Fatalf("got certificates %v, error %v; want 6", found, err)
	}
	for _, f := range found {
		if f.leaf.NotAfter.After(found[1].leaf.NotAfter) && f.dir != found[1].dir {
			t.Errorf("%s expires after the CA", f.dir)
		}
	}
}

func TestANewCertificateIsForTheClusterOfItsDirectory(t *testing.T) {
	for name, before := range map[string]func(dir string) error{
		"as created": func(string) error { return nil },
		"only the CA is left": func(dir string) error {
			return errors.Join(os.RemoveAll(dir+"/db-0"), os.RemoveAll(dir+"/db-1"), os.RemoveAll(dir+"/gw"))
		},
		"a stray certificate, then a new CA": func(dir string) error {
			stray := issueCerts{issueFlags{Dir: dir, Days: 10}, "other", shard.RoleClient, "shop"}
			return errors.Join(stray.Run(), renewCerts{Dir: dir, NewCA: true}.Run())
		},
	} {
		_, dir := madeCerts(t)
		if err := errors.Join(before(dir), runIssue("node", "db-3", "--dir", dir)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}

		found, _ := listCerts(dir)
		i := slices.IndexFunc(found, func(f issuedCert) bool { return filepath.Base(f.dir) == "db-3" })
		if got := found[i].leaf.URIs[0].Host; got != "test" {
			t.Errorf("%s: got a certificate for the cluster %s, want test", name, got)
		}
	}
}

// runIssue runs "certs issue" with the defaults of its flags.
func runIssue(args ...string) error {
	var c issueCerts
	if _, err := kong.Must(&c).Parse(args); err != nil {
		return err
	}
	return c.Run()
}

// A node that is added later gets a certificate that the running nodes trust, and their files stay as they are.
func TestIssuingForANewNodeChangesNoOtherFile(t *testing.T) {
	_, dir := madeCerts(t)
	paths, _ := filepath.Glob(filepath.Join(dir, "*", "*"))
	contents := func() (all string) {
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			all += string(text)
		}
		return all
	}

	before := contents()
	if err := (issueCerts{issueFlags{Dir: dir, Days: 10}, "test", shard.RoleNode, "db-3"}).Run(); err != nil {
		t.Fatal(err)
	}
	if contents() != before {
		t.Error("an existing file was changed")
	}

	added := filepath.Join(dir, "db-3")
	if err := os.Rename(filepath.Join(dir, "db-0", certs.CAName), filepath.Join(added, certs.CAName)); err != nil {
		t.Fatal(err)
	}
	who := shard.Identity{Cluster: "test", Role: shard.RoleNode, Name: "db-3"}
	if _, err := certs.Start(certs.Settings{Certs: added}, who, slog.New(slog.DiscardHandler)); err != nil {
		t.Errorf("the new certificate fails against another node's CA: %v", err)
	}
}

// Replacing the CA takes several steps. Two processes that are one step apart trust each other. After the last step, a
// certificate from the old CA is no longer trusted.
func TestRenewingInSteps(t *testing.T) {
	_, dir := madeCerts(t)
	read := func(name, file string) []byte {
		text, err := os.ReadFile(filepath.Join(dir, name, file))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	type files struct{ ca, cert, key []byte }
	now := func() files {
		return files{read("db-0", certs.CAName), read("db-0", certs.CertName), read("db-0", certs.KeyName)}
	}
	fits := func(trusts, shown files) error { // checks one step's certificate against another step's CAs
		at := t.TempDir()
		for name, text := range map[string][]byte{certs.CAName: trusts.ca, certs.CertName: shown.cert,
			certs.KeyName: shown.key} {
			if err := os.WriteFile(filepath.Join(at, name), text, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		_, err := certs.Start(certs.Settings{Certs: at}, shard.Identity{Cluster: "test", Role: shard.RoleNode,
			Name: "db-0"}, slog.New(slog.DiscardHandler))
		return err
	}
	first := now()
	before := first
	for _, step := range []renewCerts{{Dir: dir, Days: 50}, {Dir: dir, Days: 50, NewCA: true}, {Dir: dir, Days: 50},
		{Dir: dir, Days: 50, DropOld: true}} {
		if err := step.Run(); err != nil {
			t.Fatal(err)
		}
		if step.NewCA { // skipping the renewal must change nothing
			if err := (renewCerts{Dir: dir, DropOld: true}).Run(); err == nil || !strings.Contains(err.Error(), "db-0") {
				t.Errorf("--drop-old before the renewal: %v", err)
			}
		}
		after := now()
		if err := errors.Join(fits(before, after), fits(after, before), fits(after, after)); err != nil {
			t.Errorf("after step %+v: %v", step, err)
		}
		before = after
	}
	if fits(before, first) == nil {
		t.Error("a certificate from the old CA is still trusted")
	}
}

func TestAFailedInitLeavesNothing(t *testing.T) {
	good, _ := madeCerts(t)
	for want, spoil := range map[string]func(*initCerts){
		"--owner":     func(c *initCerts) { c.Owner = "no-such-user:no-such-group" },
		"--hosts":     func(c *initCerts) { c.Hosts = []string{"users.example:443"} },
		"given twice": func(c *initCerts) { c.Debug = []string{"db-0"} },
		"a/b":         func(c *initCerts) { c.Debug = []string{"a/b"} },
		"not a dir":   func(c *initCerts) { write(t, c.Dir, caDirName, "in the way of the last files") },
	} {
		c := good
		c.Dir = t.TempDir()
		spoil(&c)
		before, _ := os.ReadDir(c.Dir)

		err := c.Run()
		if after, _ := os.ReadDir(c.Dir); err == nil || !strings.Contains(err.Error(), want) || len(after) != len(before) {
			t.Errorf("%s: got error %v, and the files %v", want, err, after)
		}
	}
}

func TestOwnersByNameOrNumber(t *testing.T) {
	for text, want := range map[string]fileOwner{"root:root": {0, 0}, "10001:10002": {10001, 10002}} {
		if got, err := parseOwner(text); err != nil || *got != want {
			t.Errorf("%s: got %v, error %v", text, got, err)
		}
	}
}

func TestRenewAddsHostsOnlyToTheRESTCertificate(t *testing.T) {
	_, dir := madeCerts(t)
	c := renewCerts{Dir: dir, Days: 50, Hosts: []string{"users.example", "10.1.1.1"}}
	if err := c.Run(); err != nil {
		t.Fatal(err)
	}

	found, _ := listCerts(dir)
	var hosts []string
	for _, f := range found {
		hosts = append(hosts, hostsOf(f.leaf)...)
	}
	if got := strings.Join(hosts, ","); got != "localhost,users.example,10.1.1.1" {
		t.Errorf("all certificates together have the hosts %s", got)
	}
	if c.NewCA = true; c.Run() == nil {
		t.Error("--hosts was ignored beside --new-ca")
	}
}

func write(t *testing.T, dir, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
