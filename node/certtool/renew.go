package certtool

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"tandem/shard"
	"tandem/wire/certs"
)

// renewCerts is told of "node certs renew".
type renewCerts struct {
	Dir       string `help:"Folder of all certificates." default:"certs"`
	Days      int    `help:"For how many days new certificates hold." default:"365"`
	Authority bool   `help:"Make a new authority, which all trust beside the old one; certificates stay. Renew them next."`
	DropOld   bool   `name:"drop-old" help:"Trust the newest authority only; certificates stay. For when all are renewed."`
}

// Run makes new certificates for those that are there, each for whom it was. With --authority or --drop-old it changes
// only whom all trust, so that each step can reach all processes before the next.
func (c renewCerts) Run() error {
	found, err := listCerts(c.Dir)
	at := filepath.Join(c.Dir, authorityName)
	ca, bad := readPair(at)
	if err != nil || bad != nil {
		return fmt.Errorf("%w: %w, %w", errCerts, err, bad)
	}
	switch {
	case c.Authority:
		life := found[0].leaf.NotAfter.Sub(found[0].leaf.NotBefore)
		cluster := ""
		for _, f := range found {
			if f.folder == at {
				life = f.leaf.NotAfter.Sub(f.leaf.NotBefore)
			} else if len(f.leaf.URIs) > 0 {
				cluster = f.leaf.URIs[0].Host
			}
		}
		next, err := certs.NewAuthority(cluster, time.Now(), life)
		if err != nil {
			return err
		}
		ca = certs.Pair{Cert: append(next.Cert, ca.Cert...), Key: next.Key}
	case c.DropOld:
		newest, _ := pem.Decode(ca.Cert)
		ca.Cert = pem.EncodeToMemory(newest)
	}
	if err = replaceFile(filepath.Join(at, certs.KeyName), ca.Key); err == nil {
		err = replaceFile(filepath.Join(at, certs.CertName), ca.Cert)
	}
	for _, f := range found {
		if f.folder == at || err != nil {
			continue
		}
		if err = replaceFile(filepath.Join(f.folder, certs.CAName), ca.Cert); err == nil && !c.Authority && !c.DropOld {
			err = renewOne(f, ca, time.Duration(c.Days)*24*time.Hour)
		}
	}
	return err
}

// renewOne makes a certificate anew, for whom it was.
func renewOne(f issuedCert, ca certs.Pair, life time.Duration) error {
	want, err := certs.Wanted{Hosts: f.leaf.DNSNames, Life: life}, error(nil)
	for _, ip := range f.leaf.IPAddresses {
		want.Hosts = append(want.Hosts, ip.String())
	}
	if len(f.leaf.URIs) > 0 {
		want.Who, err = shard.ReadIdentity([]string{f.leaf.URIs[0].String()})
	}
	if err != nil {
		return err
	}
	pair, err := certs.Issue(ca, want, time.Now())
	if err == nil {
		err = replaceFile(filepath.Join(f.folder, certs.KeyName), pair.Key)
	}
	if err == nil { // who reads the files in between finds that the two do not fit, and reads them again
		err = replaceFile(filepath.Join(f.folder, certs.CertName), pair.Cert)
	}
	return err
}

// replaceFile puts a file in the place of another at once, with its mode and its owner.
func replaceFile(path string, text []byte) error {
	old, err := os.ReadFile(path)
	if err != nil || bytes.Equal(old, text) {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	next := path + ".new"
	if err = os.WriteFile(next, text, 0o600); err == nil {
		err = os.Chmod(next, info.Mode().Perm())
	}
	if owner, known := info.Sys().(*syscall.Stat_t); known && err == nil {
		err = os.Chown(next, int(owner.Uid), int(owner.Gid))
	}
	if err == nil {
		err = os.Rename(next, path)
	}
	return err
}
