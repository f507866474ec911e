package certs

import (
	"crypto/tls"
	"crypto/x509"
	"maps"
	"slices"
	"time"

	"tandem/shard"
)

// ExpiryWarning is how long before a certificate expires the logs and the status warn.
const ExpiryWarning = 30 * 24 * time.Hour

// The keys of Expiries. They appear in metrics and in responses.
const (
	OfProcess = "process" // the certificate that the process presents within its cluster
	OfCA      = "ca"      // the first to expire of the CAs on which that one depends
	OfHTTPS   = "https"   // the first to expire of an HTTPS certificate and the CAs that are sent with it
	OfClient  = "client/" // followed by the name of a direct client that is connected
)

// Expiries returns when the certificates that a process uses expire. https is a result of Server, or nil.
func Expiries(s Source, https *tls.Config) map[string]time.Time {
	all := map[string]time.Time{}
	if s.On() {
		current := s.Now()
		all[OfProcess], all[OfCA] = current.Leaf.NotAfter, current.caExpires
		maps.Copy(all, *s.clients.Load())
	}
	if https != nil {
		pair, _ := https.GetCertificate(nil) // the function that Server sets never fails
		all[OfHTTPS] = servedExpiry(pair)
	}
	return all
}

func compareExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// servedExpiry returns when the first certificate in an HTTPS server's chain expires.
func servedExpiry(pair *tls.Certificate) time.Time {
	first := pair.Leaf.NotAfter
	for _, der := range pair.Certificate[1:] {
		if ca, err := x509.ParseCertificate(der); err == nil && ca.NotAfter.Before(first) {
			first = ca.NotAfter
		}
	}
	return first
}

// caExpiry returns until when the CAs vouch for a certificate, given its verified paths. One valid path is enough.
func caExpiry(paths [][]*x509.Certificate) (last time.Time) {
	for _, path := range paths {
		cas := path[min(1, len(path)-1):] // a certificate may be its own CA
		if ends := slices.MinFunc(cas, compareExpiry).NotAfter; ends.After(last) {
			last = ends
		}
	}
	return last
}

// clientExpiries returns the part of Expiries that describes direct clients, which have no metrics or status of their
// own. Of the clients that share a name, the first to expire counts.
func clientExpiries(conns map[Conn]connEvent) map[string]time.Time {
	all := map[string]time.Time{}
	for _, e := range conns {
		if e.peer.Role != shard.RoleClient {
			continue
		}

		key, ends := OfClient+e.peer.Name, e.chain[0].NotAfter
		if first, found := all[key]; !found || ends.Before(first) {
			all[key] = ends
		}
	}
	return all
}

// closeOutdated closes a connection on which a direct client still presents an expiring certificate that it has since
// renewed. The node would otherwise warn of that certificate, and close all such connections at once when it expires.
// Each call closes at most one, so that the others keep serving.
func closeOutdated(current *x509.Certificate, conns map[Conn]connEvent) {
	for conn := range conns {
		if time.Until(conn.own.NotAfter) < ExpiryWarning && current.NotAfter.After(conn.own.NotAfter) {
			delete(conns, conn)
			conn.NetConn().Close() // the connection's owner reconnects, and retries its requests
			return
		}
	}
}
