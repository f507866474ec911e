package certs

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"testing"
	"time"
)

// FuzzVerifyChain verifies that a certificate from an untrusted CA is always rejected, whatever it contains.
func FuzzVerifyChain(f *testing.F) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	ca, other := authority(f, now), authority(f, now)
	trust, err := parseTrust(Settings{}, contents{ca: ca.Cert})
	if err != nil {
		f.Fatal(err)
	}

	for _, p := range []Pair{issue(f, other, nodeID, now, year), issue(f, other, gatewayID, now, -year), other} {
		block, _ := pem.Decode(p.Cert)
		f.Add(block.Bytes, []byte(nil))
		f.Add(block.Bytes, leafOf(f, ca).Raw)
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		chain := []*x509.Certificate{}
		for _, der := range [][]byte{first, second} {
			if c, err := x509.ParseCertificate(der); err == nil {
				chain = append(chain, c)
			}
		}
		if len(chain) > 0 && chain[0].Equal(leafOf(t, ca)) {
			return
		}
		if uris, _, err := verifyChain(trust, chain, now); !errors.Is(err, ErrCertificate) || uris != nil {
			t.Errorf("%v, %v", uris, err)
		}
	})
}
