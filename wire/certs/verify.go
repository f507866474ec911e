package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"time"
)

// ErrCertificate means that a certificate is missing, invalid, or not valid for its use. Errors that wrap it identify
// the certificate and give the reason.
var ErrCertificate = errors.New("certificate rejected")

// Trust determines which certificates are valid. A key of Revoked is either a hexadecimal serial number alone, which is
// then revoked for every CA, or the result of revocationKey, which applies to one CA.
type Trust struct {
	Roots   *x509.CertPool
	Revoked map[string]bool
}

// revocationKey returns the key in Trust.Revoked for a serial number of one CA.
func revocationKey(issuer *x509.Certificate, serial *big.Int) string {
	return string(issuer.RawSubjectPublicKeyInfo) + serial.Text(16)
}

// verifyChain checks that a chain's leaf is within its validity period, issued by a trusted CA and not revoked, and
// returns its URIs and its paths to the trusted CAs. Errors wrap ErrCertificate.
//
// It ignores the extended key usage, because the role in the identity determines what a certificate may be used for.
func verifyChain(t Trust, chain []*x509.Certificate, now time.Time) (
	uris []string, paths [][]*x509.Certificate, err error) {
	if len(chain) == 0 {
		return nil, nil, fmt.Errorf("%w: no certificate was presented, but this cluster requires one", ErrCertificate)
	}
	leaf := chain[0]

	if now.Before(leaf.NotBefore) {
		err := fmt.Errorf("it is not valid before %v; the time is %v", leaf.NotBefore.UTC(), now.UTC())
		return nil, nil, invalidError{cert: leaf, cause: err}
	}
	if now.After(leaf.NotAfter) {
		return nil, nil, invalidError{cert: leaf, cause: fmt.Errorf("it expired at %v", leaf.NotAfter.UTC())}
	}

	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	paths, err = leaf.Verify(x509.VerifyOptions{
		Roots:         t.Roots,
		Intermediates: intermediates,
		CurrentTime:   now,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	if err != nil {
		return nil, nil, invalidError{cert: leaf, cause: err}
	}

	// Each path leads from the leaf to a trusted CA, which may be the leaf itself.
	for _, path := range paths {
		issuer := path[min(1, len(path)-1)]
		if t.Revoked[leaf.SerialNumber.Text(16)] || t.Revoked[revocationKey(issuer, leaf.SerialNumber)] {
			return nil, nil, invalidError{cert: leaf, cause: errors.New("it is revoked")}
		}
	}

	for _, uri := range leaf.URIs {
		uris = append(uris, uri.String())
	}
	return uris, paths, nil
}

// invalidError is an ErrCertificate for a specific certificate.
type invalidError struct {
	cert  *x509.Certificate
	cause error
}

func (e invalidError) Error() string {
	name := e.cert.Subject.String()
	if len(e.cert.URIs) > 0 {
		name = e.cert.URIs[0].String()
	}
	return fmt.Sprintf("%v: %s (serial %s, issued by %q): %v",
		ErrCertificate, name, e.cert.SerialNumber.Text(16), e.cert.Issuer.CommonName, e.cause)
}

func (e invalidError) Unwrap() []error { return []error{ErrCertificate, e.cause} }
