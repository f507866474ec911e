package certtool

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"tandem/shard"
	"tandem/wire/certs"
	"tandem/wire/proc"
	"tandem/wire/textfile"
)

const help = "Creates and renews the certificates of a cluster, with one directory for each process's --certs. " +
	"The directory \"authority\" contains the CA's private key: keep it off the machines that run the cluster."

// Command holds the subcommands of "node certs".
type Command struct {
	Init  initCerts  `cmd:"" help:"Create a CA and the certificates of a whole cluster."`
	Issue issueCerts `cmd:"" help:"Issue one more certificate."`
	Renew renewCerts `cmd:"" help:"Renew all certificates, or replace the CA."`
	Show  showCerts  `cmd:"" help:"List all certificates and when they expire."`
}

// issueFlags are the flags shared by the subcommands that issue certificates.
type issueFlags struct {
	Dir   string `help:"Directory of all certificates." default:"certs"`
	Days  int    `help:"Validity of new certificates in days." default:"365"`
	Owner string `help:"Owner of the issued key and certificate files; changing the owner requires root." placeholder:"UID:GID"`
}

// Directory names for the CA and for the REST API's certificate. They are reserved, because every other certificate's
// directory is named after its process or person.
const (
	caDirName   = "authority"
	restDirName = "rest"
)

// errCerts is wrapped by the errors of this package.
var errCerts = errors.New("certificates")

// Help returns the text that --help shows below the summary.
func (Command) Help() string { return help }

// initCerts holds the flags of "node certs init".
type initCerts struct {
	issueFlags
	Cluster   string   `help:"Name of the cluster." default:"tandem"`
	Nodes     []string `help:"Names of the cluster's nodes." default:"db-0,db-1,db-2"`
	Gateways  []string `help:"Names of the cluster's gateways." default:"gateway"`
	Clients   []string `help:"Names of applications that connect straight to the nodes."`
	Debug     []string `help:"Names of people who may use text commands." default:"debug"`
	Hosts     []string `help:"Host names and IP addresses of the REST API." default:"localhost,127.0.0.1,gateway"`
	CADays    int      `name:"ca-days" aliases:"authority-days" help:"Validity of the CA in days." default:"3650"`
	IfMissing bool     `name:"if-missing" help:"Do nothing if a CA exists."`
}

// Run creates the CA and all certificates. It never overwrites a file.
func (c initCerts) Run() error {
	caDir := filepath.Join(c.Dir, caDirName)
	if _, err := os.Stat(filepath.Join(caDir, certs.CertName)); err == nil && c.IfMissing {
		return nil
	}
	if err := proc.CheckName("--cluster", c.Cluster); err != nil {
		return err
	}

	ca, err := certs.NewAuthority(c.Cluster, time.Now(), time.Duration(c.CADays)*24*time.Hour)
	if err != nil {
		return err
	}
	if err = writeNew(caDir, ca, nil, ""); err != nil {
		return err
	}

	var wanted []certs.Wanted
	for role, names := range map[string][]string{shard.RoleNode: c.Nodes, shard.RoleGateway: c.Gateways,
		shard.RoleClient: c.Clients, shard.RoleDebug: c.Debug} {
		for _, name := range names {
			wanted = append(wanted, certs.Wanted{Who: shard.Identity{Cluster: c.Cluster, Role: role, Name: name}})
		}
	}
	if len(c.Hosts) > 0 {
		wanted = append(wanted, certs.Wanted{Hosts: c.Hosts})
	}

	for _, want := range wanted {
		if err = issueNew(c.issueFlags, ca, want); err != nil {
			return err
		}
	}

	fmt.Printf("%s has one directory for each process's --certs; list them with node certs show --dir %s\n", c.Dir, c.Dir)
	return nil
}

// issueCerts holds the flags of "node certs issue".
type issueCerts struct {
	issueFlags
	Cluster string `help:"Name of the cluster." default:"tandem"`
	Role    string `arg:"" help:"Role of the certificate: node, gateway, client or debug." enum:"node,gateway,client,debug"`
	Name    string `arg:"" help:"Name of the process or person."`
}

// Run issues one certificate.
func (c issueCerts) Run() error {
	ca, err := readPair(filepath.Join(c.Dir, caDirName))
	if err != nil {
		return err
	}

	who := shard.Identity{Cluster: c.Cluster, Role: c.Role, Name: c.Name}
	return issueNew(c.issueFlags, ca, certs.Wanted{Who: who})
}

// issueNew issues a certificate into a directory named after its subject.
func issueNew(c issueFlags, ca certs.Pair, want certs.Wanted) error {
	name := restDirName
	if want.Hosts == nil {
		name = want.Who.Name
		if name == caDirName || name == restDirName {
			return fmt.Errorf("%w: the name %q is reserved", errCerts, name)
		}
		if err := proc.CheckName("the name of a "+want.Who.Role, name); err != nil {
			return err
		}
	}

	want.Life = time.Duration(c.Days) * 24 * time.Hour
	pair, err := certs.Issue(ca, want, time.Now())
	if err != nil {
		return err
	}
	return writeNew(filepath.Join(c.Dir, name), pair, ca.Cert, c.Owner)
}

// writeNew writes a key, its certificate and the CA's certificate to dir. It fails if any of the files exists. Only the
// owner can read the key.
func writeNew(dir string, pair certs.Pair, ca []byte, owner string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}

	uid, gid := -1, -1
	if owner != "" {
		user, group, _ := strings.Cut(owner, ":")
		var uidErr, gidErr error
		uid, uidErr = strconv.Atoi(user)
		gid, gidErr = strconv.Atoi(group)
		if uidErr != nil || gidErr != nil {
			return fmt.Errorf("%w: --owner: expected UID:GID, found %q", errCerts, owner)
		}
	}

	for name, text := range map[string][]byte{certs.KeyName: pair.Key, certs.CertName: pair.Cert, certs.CAName: ca} {
		if text == nil {
			continue
		}
		mode := fs.FileMode(0o644)
		if name == certs.KeyName {
			mode = 0o600
		}

		file, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
		if errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("%w: %s already exists; use node certs renew to replace it", errCerts,
				filepath.Join(dir, name))
		}
		if err != nil {
			return err
		}

		_, err = file.Write(text)
		if err == nil && owner != "" {
			err = file.Chown(uid, gid)
		}
		if err = errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	return nil
}

// readPair reads a certificate and its key.
func readPair(dir string) (certs.Pair, error) {
	cert, err := textfile.Read(filepath.Join(dir, certs.CertName))
	key, keyErr := textfile.Read(filepath.Join(dir, certs.KeyName))
	return certs.Pair{Cert: cert, Key: key}, errors.Join(err, keyErr)
}

// issuedCert is a certificate and its directory.
type issuedCert struct {
	dir  string
	leaf *x509.Certificate
}

// listCerts reads the certificates of all subdirectories, including the CA's.
func listCerts(dir string) ([]issuedCert, error) {
	paths, _ := filepath.Glob(filepath.Join(dir, "*", certs.CertName)) // the pattern is well-formed
	found := []issuedCert{}
	for _, path := range slices.Sorted(slices.Values(paths)) {
		text, err := textfile.Read(path)
		if err != nil {
			return nil, err
		}

		block, _ := pem.Decode(text)
		if block == nil {
			return nil, fmt.Errorf("%w: %s: expected PEM, found no certificate in that format", errCerts, path)
		}
		leaf, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%w: %s: %w", errCerts, path, err)
		}
		found = append(found, issuedCert{filepath.Dir(path), leaf})
	}

	if len(found) == 0 {
		return nil, fmt.Errorf("%w: no certificate found in %s; create them with node certs init", errCerts, dir)
	}
	return found, nil
}

// showCerts holds the flags of "node certs show".
type showCerts struct {
	Dir string `help:"Directory of all certificates." default:"certs"`
}

// Run lists all certificates.
func (c showCerts) Run() error {
	found, err := listCerts(c.Dir)
	if err != nil {
		return err
	}

	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "directory\tsubject\tserial\tissuer\texpires\tdays left")
	for _, f := range found {
		subject := strings.Join(f.leaf.DNSNames, ",")
		if len(f.leaf.URIs) > 0 {
			subject = f.leaf.URIs[0].String()
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%d\n", f.dir, subject, f.leaf.SerialNumber.Text(16),
			f.leaf.Issuer.CommonName, f.leaf.NotAfter.UTC().Format(time.DateOnly),
			int(time.Until(f.leaf.NotAfter)/(24*time.Hour)))
	}
	return table.Flush()
}
