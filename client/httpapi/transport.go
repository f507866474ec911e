package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"tandem/wire/api"
)

// transport sends each request with the token and the CAs that their files have at that moment, so that both can be
// rotated under a running command. The token goes to the gateway only, never to the target of a redirect elsewhere.
type transport struct {
	flags    Flags
	hooks    Hooks
	gateway  *url.URL
	template *http.Transport              // the settings of each new pool
	latest   *atomic.Pointer[credentials] // the last valid content of the files
	bulk     bool                         // its requests yield to those of other clients
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	now := reload(t)

	// Use the token of the call, if it has one. Otherwise this attempt fixes it for the later ones.
	if fixed, ok := r.Context().Value(callTokenKey{}).(*atomic.Pointer[callToken]); ok {
		if last := fixed.Load(); last.token == "" || last.file != t.flags.TokenFile {
			fixed.CompareAndSwap(last, &callToken{file: t.flags.TokenFile, token: now.token})
		} else {
			now.token = last.token
		}
	}

	isDowngraded := r.URL.Scheme != t.gateway.Scheme && r.URL.Scheme != "https"
	if now.token != "" && !isDowngraded && r.URL.Host == t.gateway.Host {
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
		after := *before
		after.trust.pool = pool.Clone()
		t.latest.CompareAndSwap(before, &after)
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

// callToken is the token of one call. It must not change between attempts, because a gateway keeps the
// idempotency keys of different callers apart.
type callToken struct {
	file  string // the Flags.TokenFile that it is from
	token string // "" until the first attempt has read that file
}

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
