package certs

import (
	"cmp"
	"fmt"
	"path/filepath"

	"tandem/internal/host"
)

// Settings are the flags for TLS between nodes and gateways. TLS is off unless a directory or file is given.
type Settings struct {
	Certs      string `help:"Directory with ca.crt, tls.crt, tls.key and an optional revocation list named revoked. Enables TLS between nodes and gateways." placeholder:"DIR"`
	TLSCA      string `name:"tls-ca" help:"Trusted CA certificates. Overrides ca.crt in --certs." placeholder:"FILE"`
	TLSCert    string `name:"tls-cert" help:"This process's certificate. Overrides tls.crt in --certs." placeholder:"FILE"`
	TLSKey     string `name:"tls-key" help:"This process's private key. Overrides tls.key in --certs." placeholder:"FILE"`
	TLSRevoked string `name:"tls-revoked" help:"Revoked certificates, as a CRL or a list of serial numbers. Overrides the file named revoked in --certs." placeholder:"FILE"`

	Insecure       bool `help:"Trust the network: allow --listen beyond loopback without authentication, and credentials or JWT keys that travel without TLS."`
	InsecureListen bool `name:"insecure-listen" help:"Allow only the first of what --insecure allows. It is for containers, whose ports are guarded from outside."`
}

// The file names within a --certs directory. The first three are those of a Kubernetes TLS secret.
const (
	CAName      = "ca.crt"  // one or more CA certificates in PEM
	CertName    = "tls.crt" // this process's certificate in PEM
	KeyName     = "tls.key" // this process's private key in PEM
	RevokedName = "revoked" // optional: a CRL in PEM, or one hexadecimal serial number per line
)

// IsOff reports whether settings name no directory and no file.
func IsOff(s Settings) bool {
	return s == Settings{Insecure: s.Insecure, InsecureListen: s.InsecureListen}
}

// MayListenOpenly reports whether the user has consented to serving other machines without authentication.
func MayListenOpenly(s Settings) bool { return s.Insecure || s.InsecureListen }

// resolvePaths sets each empty file path to the file of the standard name in the --certs directory.
func resolvePaths(s Settings) (Settings, error) {
	if s.Certs != "" {
		s.TLSCA = cmp.Or(s.TLSCA, filepath.Join(s.Certs, CAName))
		s.TLSCert = cmp.Or(s.TLSCert, filepath.Join(s.Certs, CertName))
		s.TLSKey = cmp.Or(s.TLSKey, filepath.Join(s.Certs, KeyName))
		s.TLSRevoked = cmp.Or(s.TLSRevoked, filepath.Join(s.Certs, RevokedName))
	}

	return s, Check(s)
}

// Check rejects settings that name only some of the CA, certificate and key files. The error wraps host.ErrSettings and
// ErrFiles.
func Check(s Settings) error {
	namesEachFile := s.TLSCA != "" && s.TLSCert != "" && s.TLSKey != ""
	if IsOff(s) || s.Certs != "" || namesEachFile {
		return nil
	}

	return fmt.Errorf("%w: %w: expected --certs, or all of --tls-ca, --tls-cert and --tls-key; found %q, %q and %q",
		host.ErrSettings, ErrFiles, s.TLSCA, s.TLSCert, s.TLSKey)
}
