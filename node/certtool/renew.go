package certtool

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tandem/internal/proc"
	"tandem/shard"
	"tandem/wire/certs"
)

// renewCerts holds the flags of "node certs renew".
type renewCerts struct {
	Dir     string   `help:"Directory of all certificates." default:"certs"`
	Days    int      `help:"Validity of new certificates in days." default:"365"`
	Hosts   []string `help:"Host names and IP addresses to add to the certificate of the REST API."`
	NewCA   bool     `name:"new-ca" help:"Create a new CA, trusted alongside the old one, without renewing any certificate. Then run renew again without this flag."`
	DropOld bool     `name:"drop-old" help:"Trust only the newest CA, without renewing any certificate. Refused until the new CA has renewed all certificates."`
}

// Run renews every certificate. With --new-ca or --drop-old it changes only the trusted CAs instead. Replacing a CA
// thus takes separate runs, and the operator can distribute the files to all processes between them.
func (c renewCerts) Run() error {
	caDir := filepath.Join(c.Dir, caDirName)
	found, listErr := listCerts(c.Dir)
	ca, err := readPair(caDir)
	if err = errors.Join(listErr, err); err != nil {
		return fmt.Errorf("%w: %w", errCerts, err)
	}

	if err = checkHosts(c.Hosts); err != nil {
		return err
	}

	isREST := func(f issuedCert) bool { return f.dir == filepath.Join(c.Dir, restDirName) }
	switch {
	case len(c.Hosts) > 0 && (c.NewCA || c.DropOld):
		return fmt.Errorf("%w: --hosts needs a run without --new-ca and --drop-old, which renew nothing", errCerts)
	case len(c.Hosts) > 0 && !slices.ContainsFunc(found, isREST):
		return fmt.Errorf("%w: --hosts: %s has no certificate named %s", errCerts, c.Dir, restDirName)
	case c.NewCA:
		next, err := nextCA(found, caDir)
		if err != nil {
			return err
		}
		ca = certs.Pair{Cert: append(next.Cert, ca.Cert...), Key: next.Key} // the newest CA comes first
	case c.DropOld:
		ca.Cert, err = withoutOldCAs(ca.Cert, found)
		if err != nil {
			return err
		}
	}

	// Write the CA, and then give each directory the CAs to trust and, in an ordinary run, a new certificate.
	if err = replaceFile(filepath.Join(caDir, certs.KeyName), ca.Key); err != nil {
		return err
	}
	if err = replaceFile(filepath.Join(caDir, certs.CertName), ca.Cert); err != nil {
		return err
	}

	for _, f := range found {
		if f.dir == caDir {
			continue
		}

		err = replaceFile(filepath.Join(f.dir, certs.CAName), ca.Cert)
		if err == nil && !c.NewCA && !c.DropOld {
			err = renewOne(c, f, ca)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// withoutOldCAs returns the first and newest of the trusted CAs. It fails unless that CA has signed every certificate,
// because a process with any other would be locked out of its cluster.
func withoutOldCAs(trusted []byte, found []issuedCert) ([]byte, error) {
	block, _ := pem.Decode(trusted) // listCerts has decoded it before
	newest, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, err
	}

	var outdated []string
	for _, f := range found {
		if f.leaf.CheckSignatureFrom(newest) != nil && !f.leaf.Equal(newest) {
			outdated = append(outdated, filepath.Base(f.dir))
		}
	}
	if outdated != nil {
		return nil, fmt.Errorf("%w: --drop-old: an old CA is still needed by %s; first run %s certs renew, and "+
			"distribute the files", errCerts, strings.Join(outdated, ", "), proc.Program())
	}

	return pem.EncodeToMemory(block), nil
}

// nextCA creates a CA with the same cluster name and lifetime as the current one.
func nextCA(found []issuedCert, caDir string) (certs.Pair, error) {
	life := found[0].leaf.NotAfter.Sub(found[0].leaf.NotBefore)
	for _, f := range found {
		if f.dir == caDir {
			life = f.leaf.NotAfter.Sub(f.leaf.NotBefore)
		}
	}
	return certs.NewAuthority(clusterIn(found), time.Now(), life)
}

// renewOne replaces a certificate and its key, keeping the subject.
func renewOne(c renewCerts, f issuedCert, ca certs.Pair) (err error) {
	want := certs.Wanted{Hosts: hostsOf(f.leaf), Life: time.Duration(c.Days) * day}
	for _, host := range c.Hosts {
		if filepath.Base(f.dir) == restDirName && !slices.Contains(want.Hosts, host) {
			want.Hosts = append(want.Hosts, host)
		}
	}
	if len(f.leaf.URIs) > 0 {
		want.Who, err = shard.ReadIdentity([]string{f.leaf.URIs[0].String()})
		if err != nil {
			return err
		}
	}

	pair, err := certs.Issue(ca, want, time.Now())
	if err != nil {
		return err
	}

	// A process that reloads between these two writes finds that the key does not match the certificate, and retries.
	if err = replaceFile(filepath.Join(f.dir, certs.KeyName), pair.Key); err != nil {
		return err
	}
	return replaceFile(filepath.Join(f.dir, certs.CertName), pair.Cert)
}
