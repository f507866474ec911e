package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"time"

	"tandem/shard"
)

// backdate is how long before its creation a certificate becomes valid, to allow for clocks that are behind.
const backdate = 5 * time.Minute

// serialBits is the size of a random serial number. RFC 5280 allows 20 bytes.
const serialBits = 120

// Pair is a certificate and its private key, both in PEM.
type Pair struct{ Cert, Key []byte }

// Wanted describes a certificate to issue. Set Who for a process of the cluster, or only Hosts for an HTTPS server.
type Wanted struct {
	Who   shard.Identity
	Hosts []string // DNS names and IP addresses
	Life  time.Duration
}

// NewAuthority creates a self-signed CA for a cluster.
func NewAuthority(cluster string, now time.Time, lifetime time.Duration) (Pair, error) {
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "Tandem CA of " + cluster + ", " + now.UTC().Format(time.DateOnly)},
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.Add(lifetime),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	return sign(template, nil, nil)
}

// Issue creates a key and a certificate signed by the first CA in ca.Cert. The certificate expires no later than that
// CA. If the CA is unusable, the error wraps ErrFiles.
func Issue(ca Pair, want Wanted, now time.Time) (Pair, error) {
	cas, certErr := parseCertificates(ca.Cert)
	if certErr == nil && len(cas) == 0 {
		certErr = errors.New("expected a certificate in PEM")
	}
	caKey, keyErr := parseKey(ca.Key)
	if err := errors.Join(certErr, keyErr); err != nil {
		return Pair{}, fmt.Errorf("%w: loading the CA: %w", ErrFiles, err)
	}

	caCert := cas[0]
	if now.After(caCert.NotAfter) {
		return Pair{}, fmt.Errorf("%w: the CA certificate expired at %v", ErrFiles, caCert.NotAfter.UTC())
	}

	template, err := leafTemplate(want, now)
	if err != nil {
		return Pair{}, err
	}
	if template.NotAfter.After(caCert.NotAfter) {
		template.NotAfter = caCert.NotAfter
	}

	return sign(template, caCert, caKey)
}

// leafTemplate returns the unsigned certificate that want describes.
func leafTemplate(want Wanted, now time.Time) (*x509.Certificate, error) {
	c := &x509.Certificate{
		NotBefore:   now.Add(-backdate),
		NotAfter:    now.Add(want.Life),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}

	if len(want.Hosts) > 0 {
		c.Subject.CommonName = want.Hosts[0]
	}
	for _, host := range want.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, host)
		}
	}

	if want.Who != (shard.Identity{}) {
		uri, err := url.Parse(want.Who.String())
		if err != nil {
			return nil, err
		}

		c.URIs = []*url.URL{uri}
		c.Subject.CommonName = want.Who.Name
		c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	}
	return c, nil
}

// sign generates a key and a serial number for template, and signs it with the CA. If caCert is nil, the certificate is
// self-signed.
func sign(template, caCert *x509.Certificate, caKey *ecdsa.PrivateKey) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, err
	}
	template.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), serialBits))
	if err != nil {
		return Pair{}, err
	}

	if caCert == nil {
		caCert = template
		caKey = key
	}
	certDER, err := x509.CreateCertificate(rand.Reader, template, caCert, &key.PublicKey, caKey)
	if err != nil {
		return Pair{}, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, err
	}

	return Pair{
		Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER}),
		Key:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}),
	}, nil
}

// parseKey parses a private key in the format that sign writes: ECDSA in PKCS #8 and PEM.
func parseKey(text []byte) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, errors.New("expected a private key in PEM")
	}

	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, err
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("expected an ECDSA key, found %T", parsed)
	}
	return key, nil
}
