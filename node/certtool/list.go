package certtool

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"tandem/internal/proc"
	"tandem/internal/textfile"
	"tandem/wire/certs"
)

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
		found = append(found, issuedCert{dir: filepath.Dir(path), leaf: leaf})
	}

	if len(found) == 0 {
		return nil, fmt.Errorf("%w: no certificate found in %s; create them with %s certs init", errCerts, dir,
			proc.Program())
	}
	return found, nil
}

// caName matches the name that certs.NewAuthority gives a CA, and captures its cluster.
var caName = regexp.MustCompile(`^Tandem CA of ([^ ,]+)`)

// clusterIn returns the cluster that a directory's certificates are for. Its CA decides, because the other certificates
// may have been moved to their machines, or issued for a wrong cluster. They decide only if this tool did not
// create the CA, whose name then has no cluster.
func clusterIn(found []issuedCert) string {
	cluster := "tandem"
	for _, f := range found {
		if name := caName.FindStringSubmatch(f.leaf.Subject.CommonName); name != nil && f.leaf.IsCA {
			return name[1]
		}
		if len(f.leaf.URIs) > 0 {
			cluster = f.leaf.URIs[0].Host
		}
	}
	return cluster
}

// hostsOf returns the names and addresses that a certificate is valid for.
func hostsOf(leaf *x509.Certificate) []string {
	hosts := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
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
		subject := strings.Join(hostsOf(f.leaf), ",")
		if len(f.leaf.URIs) > 0 {
			subject = f.leaf.URIs[0].String()
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%d\n", f.dir, subject, f.leaf.SerialNumber.Text(16),
			f.leaf.Issuer.CommonName, f.leaf.NotAfter.UTC().Format(time.DateOnly),
			int(time.Until(f.leaf.NotAfter)/day))
	}
	return table.Flush()
}
