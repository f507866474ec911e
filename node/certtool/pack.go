package certtool

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"tandem/internal/proc"
	"tandem/internal/shell"
	"tandem/internal/textfile"
	"tandem/node/internal/machines"
	"tandem/shard"
	"tandem/wire/certs"
)

// packCerts holds the flags of "node certs pack".
type packCerts struct {
	Dir string `help:"Directory of all certificates." default:"certs"`
}

// Help returns the text that --help shows below the summary.
func (packCerts) Help() string {
	return `The file "machines" in the directory has a line for each node, such as "db-0 10.0.0.1 gateway alerts". ` +
		`The roles are gateway[:PORT], backup, alerts and join. Unpack NAME.tar in / on a new machine that has the Debian ` +
		`package. NAME.update.tar is for a running one, and keeps its settings. See docs/deploy.md.`
}

// Run writes the archives and admin.env. The first run also creates the tokens.
func (c packCerts) Run() error {
	list := filepath.Join(c.Dir, "machines")
	text, err := textfile.Read(list)
	if err != nil {
		return fmt.Errorf("%w: reading the list of machines (see --help): %w", errCerts, err)
	}
	all, err := machines.Parse(string(text))
	if err != nil {
		return fmt.Errorf("%w: %s: %w", errCerts, list, err)
	}

	cluster, err := clusterOf(c.Dir, all)
	if err != nil {
		return err
	}
	if err = createTokens(c.Dir); err != nil {
		return err
	}

	if err = checkLoadable(c.Dir, cluster, all); err != nil {
		return err
	}
	env, err := adminEnv(c.Dir, all)
	if err != nil {
		return err
	}

	outputs := map[string][]byte{"admin.env": env}
	for _, m := range all {
		files, err := machines.Files(c.Dir, cluster, all, m)
		whole, wholeErr := machines.Archive(files, time.Now())
		update, updateErr := machines.Archive(machines.Update(files), time.Now())
		if err = errors.Join(err, wholeErr, updateErr); err != nil {
			return fmt.Errorf("%w: %w", errCerts, err)
		}
		outputs[m.Name+".tar"] = whole
		outputs[m.Name+".update.tar"] = update
	}

	for name, text := range outputs {
		if err = os.WriteFile(filepath.Join(c.Dir, name), text, 0o600); err != nil {
			return err
		}
	}
	for _, m := range all {
		fmt.Printf("%s.tar is for %s: %s\n", filepath.Join(c.Dir, m.Name), m.Host,
			strings.Join(append([]string{"node"}, m.Roles...), ", "))
	}
	return nil
}

// clusterOf returns the cluster that the machines' certificates name. It fails if one is missing or does not fit.
func clusterOf(dir string, all []machines.Machine) (string, error) {
	found, err := listCerts(dir)
	if err != nil {
		return "", err
	}
	leaves := map[string]x509.Certificate{}
	for _, f := range found {
		leaves[filepath.Base(f.dir)] = *f.leaf
	}

	gateway, rest := leaves["gateway"], leaves[restDirName]
	if len(gateway.URIs) == 0 {
		return "", fmt.Errorf("%w: the gateways have no certificate; run %s certs issue gateway gateway", errCerts,
			proc.Program())
	}
	cluster := gateway.URIs[0].Host

	for _, m := range all {
		want := shard.Identity{Cluster: cluster, Role: shard.RoleNode, Name: m.Name}
		if uris := leaves[m.Name].URIs; len(uris) == 0 || uris[0].String() != want.String() {
			return "", fmt.Errorf("%w: %s has no certificate for %s; run %s certs issue node %s --cluster %s", errCerts,
				filepath.Join(dir, m.Name), want, proc.Program(), m.Name, shell.Word(cluster))
		}
	}
	for _, m := range machines.With(all, machines.Gateway) {
		if rest.VerifyHostname(m.Host) != nil {
			return "", fmt.Errorf("%w: the REST API's certificate lacks the address of %s; run %s certs renew "+
				"--hosts %s", errCerts, m.Name, proc.Program(), shell.Word(m.Host))
		}
	}
	return cluster, nil
}

// createTokens writes a token for each usual caller, and the gateways' list of their hashes. An existing list is the
// operator's, and stays.
func createTokens(dir string) error {
	list := newFile{path: filepath.Join(dir, "tokens"), mode: 0o600,
		text: []byte("# Edit this file where \"certs pack\" runs, because each update replaces the gateways' copies.\n")}
	if _, err := os.Stat(list.path); err == nil {
		return nil
	}

	var files []newFile
	for _, caller := range []struct{ name, role string }{
		{"admin", "admin"}, {"app", "write+private"}, {"backup", "read+private"}, {"monitor", "monitor"},
	} {
		token := rand.Text()
		list.text = fmt.Appendf(list.text, "%x %s %s\n", sha256.Sum256([]byte(token)), caller.role, caller.name)
		path := filepath.Join(dir, caller.name+".token")
		files = append(files, newFile{path: path, text: []byte(token + "\n"), mode: 0o600})
	}
	return writeNew(append(files, list))
}

// checkLoadable loads the files of each certificate as its process would. A running process keeps its old files if the
// new ones are invalid, so a mistake in them would silently cancel a revocation.
func checkLoadable(dir, cluster string, all []machines.Machine) error {
	holders := []shard.Identity{{Cluster: cluster, Role: shard.RoleGateway, Name: "gateway"}}
	for _, m := range all {
		holders = append(holders, shard.Identity{Cluster: cluster, Role: shard.RoleNode, Name: m.Name})
	}
	for _, who := range holders {
		source, err := certs.Start(certs.Settings{Certs: filepath.Join(dir, who.Name)}, who, slog.New(slog.DiscardHandler))
		if err != nil {
			return err
		}
		certs.Stop(source)
	}
	return nil
}

// adminEnv returns a shell script that points the tandem command at the cluster.
func adminEnv(dir string, all []machines.Machine) ([]byte, error) {
	const script = "export TANDEM_GATEWAY=%s\nexport TANDEM_CA=%s\nexport TANDEM_TOKEN_FILE=%s\n"

	dir, err := filepath.Abs(dir)
	return fmt.Appendf(nil, script, shell.Quote(machines.GatewayURLs(all)), shell.Quote(dir+"/rest/ca.crt"),
		shell.Quote(dir+"/admin.token")), err
}
