package certs

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"os"
	"strings"
	"time"

	"tandem/internal/textfile"
	"tandem/shard"
)

// ErrFiles means that a certificate, key or revocation file is missing or malformed.
var ErrFiles = errors.New("bad certificate files")

// contents holds the bytes of the CA, certificate, key and revocation files.
type contents struct{ ca, cert, key, revoked []byte }

func equalContents(a, b contents) bool {
	return bytes.Equal(a.ca, b.ca) && bytes.Equal(a.cert, b.cert) && bytes.Equal(a.key, b.key) &&
		bytes.Equal(a.revoked, b.revoked)
}

// readFiles reads the files at the paths filled in by resolvePaths. The revocation file is optional.
func readFiles(paths Settings, pipes textfile.Pipes) (contents, error) {
	ca, caErr := textfile.Read(paths.TLSCA, pipes)
	cert, certErr := textfile.Read(paths.TLSCert, pipes)
	key, keyErr := textfile.Read(paths.TLSKey, pipes)
	if err := cmp.Or(caErr, certErr, keyErr); err != nil {
		return contents{}, fmt.Errorf("%w: %w", ErrFiles, err)
	}

	files := contents{ca: ca, cert: cert, key: key}
	if paths.TLSRevoked == "" {
		return files, nil
	}

	revoked, err := textfile.Read(paths.TLSRevoked, pipes)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return contents{}, fmt.Errorf("%w: %w", ErrFiles, err)
	}
	files.revoked = revoked
	return files, nil
}

// parseTrust parses the CA and revocation files. It uses paths only in errors.
func parseTrust(paths Settings, files contents) (Trust, error) {
	cas, err := parseCertificates(files.ca)
	if err == nil && len(cas) == 0 {
		err = errors.New("found none")
	}
	if err != nil {
		return Trust{}, fmt.Errorf("%w: %s: expected CA certificates in PEM: %w", ErrFiles, paths.TLSCA, err)
	}

	trust := Trust{Roots: x509.NewCertPool()}
	for _, ca := range cas {
		trust.Roots.AddCert(ca)
	}

	if block, _ := pem.Decode(files.revoked); block != nil {
		trust.Revoked, err = parseCRL(block.Bytes, cas)
	} else {
		trust.Revoked, err = parseSerials(string(files.revoked))
	}
	if err != nil {
		return Trust{}, fmt.Errorf("%w: %s: %w", ErrFiles, paths.TLSRevoked, err)
	}
	return trust, nil
}

// parseCredentials parses this process's certificate and key, and checks that the certificate is trusted and has the
// wanted identity. An empty want.Name matches any name. It uses paths only in errors.
func parseCredentials(paths Settings, files contents, trust Trust, want shard.Identity) (Credentials, error) {
	pair, err := tls.X509KeyPair(files.cert, files.key)
	if err != nil {
		return Credentials{}, fmt.Errorf("%w: %s and %s: %w", ErrFiles, paths.TLSCert, paths.TLSKey, err)
	}
	chain, err := parseCertificates(files.cert)
	if err != nil {
		return Credentials{}, fmt.Errorf("%w: %s: %w", ErrFiles, paths.TLSCert, err)
	}

	uris, verified, err := verifyChain(trust, chain, time.Now())
	if err != nil {
		return Credentials{}, fmt.Errorf("%s: %w", paths.TLSCert, err)
	}
	identity, err := shard.ReadIdentity(uris)
	if err != nil {
		return Credentials{}, fmt.Errorf("%s: %w", paths.TLSCert, invalidError{cert: chain[0], cause: err})
	}
	if reason := shard.Unentitled(identity, want.Cluster, want.Role, cmp.Or(want.Name, identity.Name)); reason != "" {
		return Credentials{}, fmt.Errorf("%w: %s: %s", ErrCertificate, paths.TLSCert, reason)
	}

	// Each reload gets new session ticket keys and a new session cache, so no TLS session can be resumed after its
	// certificate was replaced.
	server := &tls.Config{
		Certificates:                []tls.Certificate{pair},
		MinVersion:                  tls.VersionTLS13,
		DynamicRecordSizingDisabled: true,
		ClientAuth:                  tls.RequestClientCert,
	}
	client := &tls.Config{
		Certificates:                []tls.Certificate{pair},
		MinVersion:                  tls.VersionTLS13,
		DynamicRecordSizingDisabled: true,
		ClientSessionCache:          tls.NewLRUClientSessionCache(0),
		InsecureSkipVerify:          true, // Meet verifies the certificate, which names a process and not a host
	}
	return Credentials{Who: identity, Leaf: pair.Leaf, trust: trust, server: server, client: client,
		caExpires: caExpiry(verified)}, nil
}

// parseCertificates parses all certificates in a PEM file and skips its other blocks.
func parseCertificates(text []byte) ([]*x509.Certificate, error) {
	var all []*x509.Certificate
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}

		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}

// parseCRL returns the revocations in a CRL, which one of the CAs must have signed. It accepts an outdated CRL, because
// a revoked certificate stays revoked.
func parseCRL(der []byte, cas []*x509.Certificate) (map[string]bool, error) {
	crl, err := x509.ParseRevocationList(der)
	if err != nil {
		return nil, err
	}

	for _, ca := range cas {
		err = crl.CheckSignatureFrom(ca)
		if err != nil {
			continue
		}

		revoked := map[string]bool{}
		for _, entry := range crl.RevokedCertificateEntries {
			revoked[revocationKey(ca, entry.SerialNumber)] = true
		}
		return revoked, nil
	}
	return nil, fmt.Errorf("CRL is not signed by a trusted CA: %w", err)
}

// parseSerials parses one hexadecimal serial number per line. It ignores colons, blank lines and # comments.
func parseSerials(text string) (map[string]bool, error) {
	revoked := map[string]bool{}
	for line := range strings.Lines(text) {
		digits, _, _ := strings.Cut(line, "#")
		digits = strings.ReplaceAll(strings.TrimSpace(digits), ":", "")
		if digits == "" {
			continue
		}

		serial, ok := new(big.Int).SetString(digits, 16)
		if !ok {
			return nil, fmt.Errorf("expected one hexadecimal serial number per line, found %.80q", digits)
		}
		revoked[serial.Text(16)] = true
	}
	return revoked, nil
}
