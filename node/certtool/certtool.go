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
)

// certsHelp says what the commands are for.
const certsHelp = "Makes and renews the certificates of a cluster, each process's in a folder of its own for --certs. " +
	"The folder \"authority\" has the key that signs them: keep it where no process runs."

// Command are the commands "node certs …".
type Command struct {
	Init  initCerts  `cmd:"" help:"Make an authority, and the certificates of a whole cluster."`
	Issue issueCerts `cmd:"" help:"Make one more certificate."`
	Renew renewCerts `cmd:"" help:"Make all certificates anew, or replace the authority."`
	Show  showCerts  `cmd:"" help:"List all certificates, and how long they hold."`
}

// certsFolder is where certificates are, and how new ones are made.
type certsFolder struct {
	Dir   string `help:"Folder of all certificates." default:"certs"`
	Days  int    `help:"For how many days new certificates hold." default:"365"`
	Owner string `help:"Who is to own the files of the processes; only root can give them away." placeholder:"UID:GID"`
}

// authorityName is the folder of the authority, and restName that of the certificate of REST.
const (
	authorityName = "authority"
	restName      = "rest"
)

// errCerts is the class of certificates that cannot be made.
var errCerts = errors.New("certificates")

// Help returns the text that --help shows below the summary.
func (Command) Help() string { return certsHelp }

// initCerts is told of "node certs init".
type initCerts struct {
	certsFolder
	Cluster       string   `help:"Name of the cluster." default:"tandem"`
	Nodes         []string `help:"Names of its nodes." default:"db-0,db-1,db-2"`
	Gateways      []string `help:"Names of its gateways." default:"gateway"`
	Debug         []string `help:"Names of people who read lines of text." default:"debug"`
	Hosts         []string `help:"Names and addresses at which clients reach REST." default:"localhost,127.0.0.1,gateway"`
	AuthorityDays int      `name:"authority-days" help:"For how many days the authority holds." default:"3650"`
	IfMissing     bool     `name:"if-missing" help:"Do nothing where there is an authority."`
}

// Run makes everything that a cluster needs. It never writes over a file.
func (c initCerts) Run() error {
	at := filepath.Join(c.Dir, authorityName)
	if _, err := os.Stat(filepath.Join(at, certs.CertName)); err == nil && c.IfMissing {
		return nil
	}
	if err := proc.CheckName("--cluster", c.Cluster); err != nil {
		return err
	}
	ca, err := certs.NewAuthority(c.Cluster, time.Now(), time.Duration(c.AuthorityDays)*24*time.Hour)
	if err == nil {
		err = writeNew(at, ca, nil, "")
	}
	wanted := []certs.Wanted{}
	for role, names := range map[string][]string{shard.RoleNode: c.Nodes, shard.RoleGateway: c.Gateways,
		shard.RoleDebug: c.Debug} {
		for _, name := range names {
			wanted = append(wanted, certs.Wanted{Who: shard.Identity{Cluster: c.Cluster, Role: role, Name: name}})
		}
	}
	if len(c.Hosts) > 0 {
		wanted = append(wanted, certs.Wanted{Hosts: c.Hosts})
	}
	for _, want := range wanted {
		if err == nil {
			err = issueNew(c.certsFolder, ca, want)
		}
	}
	if err == nil {
		fmt.Printf("%s has a folder for --certs of each process; node certs show --dir %s lists them\n", c.Dir, c.Dir)
	}
	return err
}

// issueCerts is told of "node certs issue".
type issueCerts struct {
	certsFolder
	Cluster string `help:"Name of the cluster." default:"tandem"`
	Role    string `arg:"" help:"node, gateway or debug." enum:"node,gateway,debug"`
	Name    string `arg:"" help:"Name of the process or person."`
}

// Run makes one more certificate.
func (c issueCerts) Run() error {
	ca, err := readPair(filepath.Join(c.Dir, authorityName))
	if err == nil {
		err = issueNew(c.certsFolder, ca, certs.Wanted{Who: shard.Identity{Cluster: c.Cluster, Role: c.Role, Name: c.Name}})
	}
	return err
}

// issueNew makes a certificate, in a folder that is named after whom it is for.
func issueNew(c certsFolder, ca certs.Pair, want certs.Wanted) error {
	name := restName
	if want.Hosts == nil {
		if name = want.Who.Name; name == authorityName || name == restName {
			return fmt.Errorf("%w: %q is the name of another folder", errCerts, name)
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

// writeNew writes the files of a process, keys for their owner alone. Error: if there is one already.
func writeNew(dir string, pair certs.Pair, ca []byte, owner string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	uid, gid := -1, -1
	if owner != "" {
		user, group, _ := strings.Cut(owner, ":")
		first, bad := strconv.Atoi(user)
		second, worse := strconv.Atoi(group)
		if bad != nil || worse != nil {
			return fmt.Errorf("%w: --owner: expected UID:GID, found %q", errCerts, owner)
		}
		uid, gid = first, second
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
			return fmt.Errorf("%w: %s is there already, and nothing is written over; node certs renew replaces it", errCerts,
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
	cert, err := os.ReadFile(filepath.Join(dir, certs.CertName))
	key, bad := os.ReadFile(filepath.Join(dir, certs.KeyName))
	return certs.Pair{Cert: cert, Key: key}, errors.Join(err, bad)
}

// issuedCert is a certificate in a folder.
type issuedCert struct {
	folder string
	leaf   *x509.Certificate
}

// listCerts reads the certificates of all folders, but for the authority's.
func listCerts(dir string) ([]issuedCert, error) {
	paths, _ := filepath.Glob(filepath.Join(dir, "*", certs.CertName)) // the pattern is well-formed
	found := []issuedCert{}
	for _, path := range slices.Sorted(slices.Values(paths)) {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		block, _ := pem.Decode(text)
		if block == nil {
			return nil, fmt.Errorf("%w: %s: expected PEM", errCerts, path)
		}
		leaf, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%w: %s: %w", errCerts, path, err)
		}
		found = append(found, issuedCert{filepath.Dir(path), leaf})
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("%w: none in %s; node certs init makes them", errCerts, dir)
	}
	return found, nil
}

// showCerts is told of "node certs show".
type showCerts struct {
	Dir string `help:"Folder of all certificates." default:"certs"`
}

// Run lists all certificates.
func (c showCerts) Run() error {
	found, err := listCerts(c.Dir)
	if err != nil {
		return err
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "folder\tof\tserial\tissued by\texpires\tdays left")
	for _, f := range found {
		of := strings.Join(f.leaf.DNSNames, ",")
		if len(f.leaf.URIs) > 0 {
			of = f.leaf.URIs[0].String()
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%d\n", f.folder, of, f.leaf.SerialNumber.Text(16),
			f.leaf.Issuer.CommonName, f.leaf.NotAfter.UTC().Format(time.DateOnly),
			int(time.Until(f.leaf.NotAfter)/(24*time.Hour)))
	}
	return table.Flush()
}
