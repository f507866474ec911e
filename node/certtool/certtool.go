package certtool

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"tandem/internal/proc"
	"tandem/internal/shell"
	"tandem/internal/textfile"
	"tandem/shard"
	"tandem/wire/certs"
)

const help = "Creates and renews the certificates of a cluster, with one directory for each process's --certs. " +
	"The directory \"authority\" contains the CA's private key: keep it off the machines that run the cluster."

// Command holds the subcommands of "node certs".
type Command struct {
	Init  initCerts  `cmd:"" help:"Create a CA and the certificates of a whole cluster."`
	Issue issueCerts `cmd:"" help:"Issue one more certificate."`
	Renew renewCerts `cmd:"" help:"Renew all certificates, or replace the CA."`
	Pack  packCerts  `cmd:"" help:"Write an archive for each machine, with its certificates, tokens and settings."`
	Show  showCerts  `cmd:"" help:"List all certificates and when they expire."`
}

// issueFlags are the flags shared by the subcommands that issue certificates.
type issueFlags struct {
	Dir   string `help:"Directory of all certificates." default:"certs"`
	Days  int    `help:"Validity of new certificates in days." default:"365"`
	Owner string `help:"Owner of the issued key and certificate files, by names or numbers; changing the owner requires root." placeholder:"USER:GROUP"`
}

// Directory names for the CA and for the REST API's certificate. They are reserved, because every other certificate's
// directory is named after its process or person.
const (
	caDirName   = "authority"
	restDirName = "rest"
)

// day is the unit of --days and --ca-days.
const day = 24 * time.Hour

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
	CADays    int      `name:"ca-days" help:"Validity of the CA in days." default:"3650"`
	IfMissing bool     `name:"if-missing" help:"Do nothing if a CA exists."`
}

// Run creates the CA and all certificates. It never overwrites a file, and leaves none if it fails.
func (c initCerts) Run() error {
	caDir := filepath.Join(c.Dir, caDirName)
	if _, err := os.Stat(filepath.Join(caDir, certs.CertName)); err == nil && c.IfMissing {
		return nil
	}
	if err := errors.Join(proc.CheckName("--cluster", c.Cluster), checkHosts(c.Hosts)); err != nil {
		return err
	}

	ca, err := certs.NewAuthority(c.Cluster, time.Now(), time.Duration(c.CADays)*day)
	if err != nil {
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

	files, err := issueFiles(c.issueFlags, ca, wanted)
	if err != nil {
		return err
	}

	// The CA comes last, so that --if-missing does not take a killed run for a finished one.
	if err = writeNew(append(files, pairFiles(caDir, ca, nil)...)); err != nil {
		return err
	}

	fmt.Printf("%s has one directory for each process's --certs; list them with %s certs show --dir %s\n", c.Dir,
		proc.Program(), shell.Word(c.Dir))
	return nil
}

// hostName matches the names that a certificate can be valid for.
var hostName = regexp.MustCompile(`^(\*\.)?[\w.-]+$`)

// checkHosts rejects what no client would ever match, such as a URL or an address with a port.
func checkHosts(hosts []string) error {
	for _, host := range hosts {
		if !hostName.MatchString(host) && net.ParseIP(host) == nil {
			return fmt.Errorf("%w: --hosts: expected a host name in ASCII or an IP address, without a scheme or port, "+
				"found %q", errCerts, host)
		}
	}
	return nil
}

// issueCerts holds the flags of "node certs issue".
type issueCerts struct {
	issueFlags
	Cluster string `help:"Name of the cluster. The default is that of the CA and the certificates in --dir."`
	Role    string `arg:"" help:"Role of the certificate: node, gateway, client or debug." enum:"node,gateway,client,debug"`
	Name    string `arg:"" help:"Name of the process or person."`
}

// Run issues one certificate.
func (c issueCerts) Run() error {
	ca, err := readPair(filepath.Join(c.Dir, caDirName))
	if err != nil {
		return err
	}

	cluster := c.Cluster
	if cluster == "" {
		found, err := listCerts(c.Dir)
		if err != nil {
			return err
		}
		cluster = clusterIn(found)
	}

	who := shard.Identity{Cluster: cluster, Role: c.Role, Name: c.Name}
	files, err := issueFiles(c.issueFlags, ca, []certs.Wanted{{Who: who}})
	if err != nil {
		return err
	}
	return writeNew(files)
}

// issueFiles issues certificates, and returns their files. Each has a directory named after its subject.
func issueFiles(c issueFlags, ca certs.Pair, wanted []certs.Wanted) ([]newFile, error) {
	owner, err := parseOwner(c.Owner)
	if err != nil {
		return nil, err
	}

	var files []newFile
	taken := []string{caDirName, restDirName}
	for _, want := range wanted {
		name := restDirName
		if want.Hosts == nil {
			name = want.Who.Name
			if slices.Contains(taken, name) {
				return nil, fmt.Errorf("%w: the name %q is reserved, or given twice", errCerts, name)
			}
			if err := proc.CheckName("the name of a "+want.Who.Role, name); err != nil {
				return nil, err
			}
			taken = append(taken, name)
		}

		want.Life = time.Duration(c.Days) * day
		pair, err := certs.Issue(ca, want, time.Now())
		if err != nil {
			return nil, err
		}

		dir := filepath.Join(c.Dir, name)
		files = append(files, pairFiles(dir, pair, owner)...)
		files = append(files, newFile{path: filepath.Join(dir, certs.CAName), text: ca.Cert, mode: 0o644, owner: owner})
	}
	return files, nil
}

// pairFiles returns the files of a key, which only its owner can read, and of its certificate.
func pairFiles(dir string, pair certs.Pair, owner *fileOwner) []newFile {
	return []newFile{
		{path: filepath.Join(dir, certs.KeyName), text: pair.Key, mode: 0o600, owner: owner},
		{path: filepath.Join(dir, certs.CertName), text: pair.Cert, mode: 0o644, owner: owner},
	}
}

// readPair reads a certificate and its key.
func readPair(dir string) (certs.Pair, error) {
	cert, err := textfile.Read(filepath.Join(dir, certs.CertName))
	key, keyErr := textfile.Read(filepath.Join(dir, certs.KeyName))
	return certs.Pair{Cert: cert, Key: key}, errors.Join(err, keyErr)
}
