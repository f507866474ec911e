package httpapi

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"unicode"

	"tandem/gateway/api"
	"tandem/internal/textfile"
	"tandem/shard/feed"
)

// credentials are what a client has read from --token, --token-file and --ca.
type credentials struct {
	token string
	trust trust
}

// trust is a pool of connections that accepts the certificates of some CAs.
type trust struct {
	pem  []byte // nil for the system's CAs
	pool *http.Transport
}

// transport sends each request with the token and the CAs that their files have at that moment, so that both can be
// rotated under a running command. The token goes to the gateway only, never to the target of a redirect elsewhere.
type transport struct {
	flags    Flags
	hooks    Hooks
	gateway  *url.URL
	template *http.Transport
	latest   *atomic.Pointer[credentials]
	bulk     bool // see NewBulk
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	now := reload(t)
	if fixed, ok := r.Context().Value(callTokenKey{}).(*atomic.Pointer[callToken]); ok {
		if last := fixed.Load(); last.token == "" || last.file != t.flags.TokenFile {
			fixed.CompareAndSwap(last, &callToken{t.flags.TokenFile, now.token})
		} else {
			now.token = last.token
		}
	}

	isSafe := r.URL.Scheme == t.gateway.Scheme || r.URL.Scheme == "https"
	if now.token != "" && isSafe && r.URL.Host == t.gateway.Host {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+now.token)
	}

	if t.bulk {
		r = r.Clone(r.Context())
		r.Header.Set("Priority", api.BulkPriority)
	}

	if t.hooks.Transport != nil {
		return t.hooks.Transport.RoundTrip(r)
	}

	return now.trust.pool.RoundTrip(r)
}

// abandon replaces a pool in which a connection has gone silent. The others have probably died with it, and HTTP/2
// would even use the same one again. Requests in progress continue.
func abandon(t *transport, pool *http.Transport) {
	if before := t.latest.Load(); before.trust.pool == pool {
		t.latest.CompareAndSwap(before, &credentials{before.token, trust{before.trust.pem, pool.Clone()}})
	}
	pool.CloseIdleConnections()
}

// reload reads the files again. One that is missing, empty or invalid is probably being replaced, so its last valid
// content stays in use.
func reload(t transport) credentials {
	before := t.latest.Load()
	now := *before

	if isRegular(t.flags.TokenFile) {
		if token, err := readToken(t.flags); err == nil && token != "" {
			now.token = token
		}
	}
	if isRegular(t.flags.CA) {
		if trusted, err := readTrust(t.flags, t.template, before.trust); err == nil {
			now.trust = trusted
		}
	}

	if now.trust.pool != before.trust.pool {
		before.trust.pool.CloseIdleConnections()
	}
	if now.trust.pool != before.trust.pool || now.token != before.token {
		t.latest.CompareAndSwap(before, new(now))
	}

	return now
}

// isRegular reports whether a file can be read more than once. A pipe, as from the shell's <(command), cannot.
func isRegular(path string) bool {
	if path == "" {
		return false
	}
	info, err := os.Stat(path)

	return err == nil && info.Mode().IsRegular()
}

// piped is the result of reading a pipe.
type piped struct {
	text []byte
	err  error
}

// ReadPipes returns flags from which several clients can be made, even if TokenFile or CA is a pipe, which can be read
// only once. It leaves any error for those clients to report.
func ReadPipes(flags Flags) Flags {
	flags.pipedToken, flags.pipedCA = readPipe(flags.TokenFile), readPipe(flags.CA)

	return flags
}

func readPipe(path string) *piped {
	if path == "" || isRegular(path) {
		return nil
	}
	text, err := textfile.Read(path)

	return &piped{text, err}
}

// readFile reads a file, unless it is a pipe that has been read before.
func readFile(path string, before *piped) ([]byte, error) {
	if before != nil {
		return before.text, before.err
	}

	return textfile.Read(path)
}

// readToken returns the token, or "" if there is none. Its errors never quote the token.
func readToken(flags Flags) (string, error) {
	token := strings.TrimSpace(flags.Token)
	source, path := "--token (or TANDEM_TOKEN)", ""

	if flags.TokenFile != "" {
		text, err := readFile(flags.TokenFile, flags.pipedToken)
		if err != nil {
			return "", flagErrorf("--token-file: %w", err)
		}
		if token == "" {
			token = strings.TrimSpace(string(text))
			source, path = "--token-file ", flags.TokenFile
		}
	}

	if strings.ContainsFunc(token, func(r rune) bool { return unicode.IsControl(r) && r != '\t' }) {
		return "", flagErrorf(source+"%s: expected only the token, found several lines or a control character", path)
	}

	// Catch a resume token of the feed that was given as the API token. A gateway without authentication would ignore
	// it, and the feed would start over with a copy of all users.
	if _, err := feed.DecodeToken(token); err == nil {
		return "", flagErrorf(source+"%s: expected an API token, found a resume token of the change feed; give that "+
			"with --since", path)
	}

	return token, nil
}

// readTrust returns a pool that trusts the CAs in the file of --ca, or else the system's. If the file has not changed
// since known was read, it returns known, whose connections stay in use.
func readTrust(flags Flags, template *http.Transport, known trust) (trust, error) {
	path := flags.CA
	if path == "" {
		return trust{pool: template.Clone()}, nil
	}

	text, err := readFile(path, flags.pipedCA)
	if err != nil {
		return trust{}, flagErrorf("--ca: %w", err)
	}
	if known.pool != nil && bytes.Equal(text, known.pem) {
		return known, nil
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return trust{}, flagErrorf("--ca: %s contains no PEM certificates", path)
	}
	pool := template.Clone()
	pool.TLSClientConfig = &tls.Config{RootCAs: roots}

	return trust{text, pool}, nil
}

// callToken is the token of one call. It must not change between attempts, because each caller has its own keys.
type callToken struct{ file, token string }

type callTokenKey struct{}

// withToken returns a context whose requests all have the same token.
func withToken(ctx context.Context, g gateway) (context.Context, error) {
	source := g.transport.hooks.Token
	if source == nil && g.transport.flags.TokenFile == "" {
		return ctx, nil
	}

	var fixed callToken
	if source != nil {
		var err error
		fixed.token, err = source(ctx)
		fixed.token = strings.TrimSpace(fixed.token) // it may come from a file
		if err != nil {
			return ctx, failure{error: fmt.Errorf("cannot get a token: %w", err), unsent: true}
		}
	}

	shared := new(atomic.Pointer[callToken]) // two attempts may be open at once
	shared.Store(&fixed)

	return context.WithValue(ctx, callTokenKey{}, shared), nil
}
