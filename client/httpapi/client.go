package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"tandem/shard/feed"
	"tandem/wire/textfile"
)

// Flags specify how to reach a gateway.
type Flags struct {
	Gateway   string `help:"URL of the gateway. Without a scheme, it means http." default:"http://127.0.0.1:8080"`
	Token     string `help:"Bearer token, if the gateway requires one. Other local users can see command lines, so prefer the environment variable or --token-file."`
	TokenFile string `name:"token-file" help:"File that contains the token. It is read again when it changes." placeholder:"FILE"`
	CA        string `name:"ca" help:"PEM file with the CA certificates to trust for HTTPS. The default is the system's CAs." placeholder:"FILE"`
}

// localGateway is where a local gateway listens by default.
const localGateway = "http://127.0.0.1:8080"

// Client sends requests to a gateway. A response with an error status is returned as an error.
type Client struct {
	gateway
	meta bool // users come with their meta
	ctx  context.Context

	// A client from Failover sends each request to the preferred one of several gateways instead.
	gateways  []gateway
	preferred *atomic.Pointer[int]
}

// gateway is the way to one gateway.
type gateway struct {
	http *http.Client
	base string // the URL, without a trailing slash
}

// WithContext returns a client whose requests end with ctx.
func WithContext(ctx context.Context, c Client) Client {
	c.ctx = ctx

	return c
}

// Failover returns a client that uses the gateway of one of the given clients, and moves on to the next whenever that
// fails. It starts with a random one, so that many clients spread over all gateways.
func Failover(clients []Client) Client {
	c := clients[0]
	for _, other := range clients {
		c.gateways = append(c.gateways, other.gateway)
	}
	c.preferred = new(atomic.Pointer[int])
	c.preferred.Store(new(rand.IntN(len(clients))))

	return c
}

// Close closes a client's idle connections, and those that become idle before its next request.
func Close(c Client) { c.http.CloseIdleConnections() }

// New returns a client whose requests each have the given timeout.
func New(flags Flags, timeout time.Duration) (Client, error) {
	return newClient(flags, timeout, newTemplate(timeout))
}

// maxIdleConns is how many connections a client keeps, so that concurrent requests need not dial again.
const maxIdleConns = 1024

// newTemplate returns the settings of a client's connections. It does not copy the default transport of net/http,
// which an application may have replaced. A dial times out before its request, which is then known not to have been
// sent.
func newTemplate(timeout time.Duration) *http.Transport {
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         (&net.Dialer{Timeout: cmp.Or(timeout/2, 30*time.Second)}).DialContext,
		ForceAttemptHTTP2:   true,
		MaxIdleConnsPerHost: maxIdleConns,
		IdleConnTimeout:     90 * time.Second,
		TLSHandshakeTimeout: 10 * time.Second,
	}
}

// bareAddress matches a host with an optional port and path. It matches neither a port alone nor a mistyped scheme.
var bareAddress = regexp.MustCompile(`^(\[[^/]+\]|\d*[A-Za-z._-][\w.-]*)(:\d+)?(/|$)`)

// WithScheme puts http:// before an address that has no scheme, as curl does. It does not if there is a CA file: that
// user expects TLS, and must get an error instead of sending a token in the clear.
func WithScheme(address, caFile string) string {
	if caFile == "" && bareAddress.MatchString(address) {
		return "http://" + address
	}

	return address
}

// newClient returns a client whose connections have the settings of template.
func newClient(flags Flags, timeout time.Duration, template *http.Transport) (Client, error) {
	base := WithScheme(flags.Gateway, flags.CA)
	target, err := url.Parse(base)
	isHTTP := err == nil && (target.Scheme == "http" || target.Scheme == "https") && target.Hostname() != ""
	if !isHTTP || strings.Contains(target.Path+"/", "/api/user/") {
		return Client{}, flagErrorf("--gateway (or TANDEM_GATEWAY) %q: expected http://host:port or "+
			"https://host:port, such as %s", flags.Gateway, localGateway)
	}

	token, err := readToken(flags)
	if err != nil {
		return Client{}, err
	}
	trusted, err := readTrust(flags.CA, template, trust{})
	if err != nil {
		return Client{}, err
	}

	t := transport{flags: flags, gateway: target, template: template, latest: new(atomic.Pointer[credentials])}
	t.latest.Store(&credentials{token, trusted})

	only := gateway{http: &http.Client{Timeout: timeout, Transport: t}, base: strings.TrimSuffix(base, "/")}

	return Client{gateway: only, ctx: context.Background()}, nil
}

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
	gateway  *url.URL
	template *http.Transport
	latest   *atomic.Pointer[credentials]
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	now := reload(t)

	isSafe := r.URL.Scheme == t.gateway.Scheme || r.URL.Scheme == "https"
	if now.token != "" && isSafe && r.URL.Host == t.gateway.Host {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+now.token)
	}

	return now.trust.pool.RoundTrip(r)
}

// CloseIdleConnections is called by the method of http.Client with the same name.
func (t transport) CloseIdleConnections() { t.latest.Load().trust.pool.CloseIdleConnections() }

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
		if trusted, err := readTrust(t.flags.CA, t.template, before.trust); err == nil {
			now.trust = trusted
		}
	}

	if now.trust.pool != before.trust.pool {
		before.trust.pool.CloseIdleConnections()
	}
	t.latest.CompareAndSwap(before, &now)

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

// readToken returns the token, or "" if there is none. Its errors never quote the token.
func readToken(flags Flags) (string, error) {
	token := strings.TrimSpace(flags.Token)
	source, path := "--token (or TANDEM_TOKEN)", ""

	if flags.TokenFile != "" {
		text, err := textfile.Read(flags.TokenFile)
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

// readTrust returns a pool that trusts the CAs in a file, or the system's if path is "". If the file has not changed
// since known was read, it returns known, whose connections stay in use.
func readTrust(path string, template *http.Transport, known trust) (trust, error) {
	if path == "" {
		return trust{pool: template.Clone()}, nil
	}

	text, err := textfile.Read(path)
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

// NewBulk returns a client for large requests and responses. A transfer has no overall time limit: it times out only
// when no byte has been sent or received for the duration timeout.
func NewBulk(flags Flags, timeout time.Duration) (Client, error) {
	template := newTemplate(timeout)
	dial := template.DialContext
	template.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return progressConn{conn, timeout}, nil
	}

	return newClient(flags, 0, template)
}

// progressConn extends both its read and its write deadline on every Read or Write.
type progressConn struct {
	net.Conn
	timeout time.Duration
}

func (c progressConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout)) // if this fails, so does the read
	return c.Conn.Read(p)
}

func (c progressConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout))
	return c.Conn.Write(p)
}
