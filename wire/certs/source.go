package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"tandem/internal/textfile"
	"tandem/shard"
)

const (
	pollInterval      = time.Second    // how often the files are checked for changes
	expiryLogInterval = 12 * time.Hour // how often the certificate's expiry date is logged
)

// Credentials are a process's own certificate and the CAs that it trusts. They are immutable.
type Credentials struct {
	Who    shard.Identity
	Leaf   *x509.Certificate // this process's certificate
	trust  Trust
	server *tls.Config
	client *tls.Config

	caExpires time.Time // see OfCA
}

// Source provides the most recently loaded credentials. The zero value means that TLS is off.
type Source struct {
	current *atomic.Pointer[Credentials]
	clients *atomic.Pointer[map[string]time.Time] // from clientExpiries
	events  chan connEvent
	stopped chan struct{}
}

// On reports whether TLS is enabled.
func (s Source) On() bool { return s.current != nil }

// Now returns the current credentials. TLS must be enabled.
func (s Source) Now() Credentials { return *s.current.Load() }

// Start loads the credentials named in settings, and starts a goroutine that reloads them when the files change. The
// certificate must have the identity want; an empty want.Name matches any name. If settings name no files, Start
// returns the zero Source. Errors wrap ErrFiles or ErrCertificate.
func Start(settings Settings, want shard.Identity, log *slog.Logger) (Source, error) {
	if settings == (Settings{Insecure: settings.Insecure}) {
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

// watch reloads the credentials when their files change. If the new files are unusable, the current credentials stay in
// effect. It also tracks the open connections, and closes those whose peer certificate is no longer valid.
func watch(s Source, paths Settings, pipes textfile.Pipes, want shard.Identity, loaded contents, log *slog.Logger) {
	conns := map[Conn]connEvent{}
	previous := loaded // what the previous poll read
	lastError := ""    // the error logged last, so that it is not logged on every poll
	var expiryLogged time.Time
	ticker := time.NewTicker(pollInterval)

	for {
		if time.Since(expiryLogged) > expiryLogInterval {
			expiryLogged = time.Now()
			logExpiry(s.Now(), log)
		}

		select {
		case event := <-s.events:
			if event.chain == nil {
				delete(conns, event.conn)
			} else {
				conns[event.conn] = event
			}
			continue
		case <-s.stopped:
			return
		case <-ticker.C:
		}

		files, err := readFiles(paths, pipes)
		if err == nil {
			err = checkSettled(files, loaded, previous)
		}
		previous = files

		var next Credentials
		if err == nil {
			next.trust, err = parseTrust(paths, files)
		}
		if err == nil {
			next, err = parseCredentials(paths, files, next.trust, want)
		}

		switch {
		case err == nil:
			s.current.Store(&next)
			loaded = files
			expiryLogged = time.Time{}
			lastError = ""
			log.Info("reloaded TLS certificates", "file", paths.TLSCert)
		case errors.Is(err, errUnchanged):
			lastError = ""
		case errors.Is(err, errChanging):
		case err.Error() != lastError:
			lastError = err.Error()
			log.Error("cannot reload TLS certificates; keeping the previous ones", "error", err)
		}

		closeInvalid(s.Now().trust, conns, err == nil, log)
		s.clients.Store(new(clientExpiries(conns)))
		if want.Role == shard.RoleClient {
			closeOutdated(s.Now().Leaf, conns)
		}
	}
}

// The reasons for which a poll skips reloading.
var (
	errUnchanged = errors.New("files are unchanged")
	errChanging  = errors.New("the certificate files are still being written")
)

// checkSettled returns nil if files should be loaded: they differ from the files in use (loaded), and equal what the
// previous poll read. A single poll may catch a half-written file, such as a CA bundle that lacks some of its
// certificates.
func checkSettled(files, loaded, previous contents) error {
	switch {
	case equalContents(files, loaded):
		return errUnchanged
	case !equalContents(files, previous):
		return errChanging
	}
	return nil
}

// logExpiry logs when this process's certificate expires.
func logExpiry(c Credentials, log *slog.Logger) {
	left := time.Until(c.Leaf.NotAfter)
	level := slog.LevelInfo
	if left < ExpiryWarning {
		level = slog.LevelWarn
	}

	log.Log(context.Background(), level, "TLS certificate expiry", "of", c.Who.String(),
		"serial", c.Leaf.SerialNumber.Text(16), "days left", int(left/(24*time.Hour)), "expires", c.Leaf.NotAfter.UTC())
}

// closeInvalid closes the connections whose peer certificate is no longer valid. After a reload it verifies every peer
// certificate again; otherwise it looks only for expired ones.
func closeInvalid(t Trust, conns map[Conn]connEvent, reloaded bool, log *slog.Logger) {
	for conn, e := range conns {
		now := time.Now()
		if !reloaded && now.Before(e.chain[0].NotAfter) {
			continue
		}

		if _, _, err := verifyChain(t, e.chain, now); err != nil {
			log.Warn("closing connection: peer certificate is no longer valid",
				"remote", conn.RemoteAddr().String(), "error", err)
			delete(conns, conn)
			conn.NetConn().Close() // the connection's owner gets an I/O error and cleans up
		}
	}
}

// Settings are the flags for TLS between nodes and gateways. TLS is off unless a directory or file is given.
type Settings struct {
	Certs      string `help:"Directory with ca.crt, tls.crt, tls.key and an optional revocation list named revoked. Enables TLS between nodes and gateways. The files are reloaded when they change." placeholder:"DIR"`
	TLSCA      string `name:"tls-ca" help:"Trusted CA certificates. Overrides ca.crt in --certs." placeholder:"FILE"`
	TLSCert    string `name:"tls-cert" help:"This process's certificate. Overrides tls.crt in --certs." placeholder:"FILE"`
	TLSKey     string `name:"tls-key" help:"This process's private key. Overrides tls.key in --certs." placeholder:"FILE"`
	TLSRevoked string `name:"tls-revoked" help:"Revoked certificates, as a CRL or a list of serial numbers. Overrides the file named revoked in --certs." placeholder:"FILE"`
	Insecure   bool   `help:"Suppress the warnings about running without TLS or tokens."`
}
