package certs

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"sync/atomic"
	"time"

	"tandem/internal/textfile"
	"tandem/shard"
)

// Credentials are a process's own certificate and the CAs that it trusts. They are immutable.
type Credentials struct {
	Who  shard.Identity    // the identity that Leaf proves
	Leaf *x509.Certificate // this process's certificate

	trust     Trust
	server    *tls.Config // for accepted connections
	client    *tls.Config // for dialed connections
	caExpires time.Time   // until when the CAs vouch for Leaf
}

// Source provides the most recently loaded credentials. The zero value means that TLS is off.
type Source struct {
	current *atomic.Pointer[Credentials]
	clients *atomic.Pointer[map[string]time.Time] // when the certificates of the connected direct clients expire
	events  chan connEvent                        // tells watch which connections are open
	stopped chan struct{}                         // closed by Stop
}

// On reports whether TLS is enabled.
func (s Source) On() bool { return s.current != nil }

// Now returns the current credentials. TLS must be enabled.
func (s Source) Now() Credentials { return *s.current.Load() }

// Start loads the credentials named in settings, and starts a goroutine that reloads them when the files change. The
// certificate must have the identity want; an empty want.Name matches any name. If settings name no files, Start
// returns the zero Source. Errors wrap ErrFiles or ErrCertificate.
func Start(settings Settings, want shard.Identity, log *slog.Logger) (Source, error) {
	if IsOff(settings) {
		return Source{}, nil
	}

	paths, err := resolvePaths(settings)
	if err != nil {
		return Source{}, err
	}
	pipes := textfile.ReadPipes(paths.TLSCA, paths.TLSCert, paths.TLSKey, paths.TLSRevoked)
	files, err := readFiles(paths, pipes)
	if err != nil {
		return Source{}, err
	}
	trust, err := parseTrust(paths, files)
	if err != nil {
		return Source{}, err
	}
	credentials, err := parseCredentials(paths, files, trust, want)
	if err != nil {
		return Source{}, err
	}

	s := Source{current: &atomic.Pointer[Credentials]{}, events: make(chan connEvent, 64),
		clients: &atomic.Pointer[map[string]time.Time]{}, stopped: make(chan struct{})}
	s.clients.Store(&map[string]time.Time{})
	s.current.Store(&credentials)
	go watch(s, paths, pipes, want, files, log)
	return s, nil
}

// Stop ends the goroutine of a source, if it has one. Close the source's connections first.
func Stop(s Source) {
	if s.On() {
		close(s.stopped)
	}
}
