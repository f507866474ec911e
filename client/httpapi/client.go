package httpapi

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"tandem/internal/host"
	"tandem/wire/api"
)

// Flags specify how to reach a gateway.
type Flags struct {
	Gateway   string `help:"URL of the gateway. Without a scheme it means http, but a token for another machine needs one. For failover, list several whole URLs with commas." default:"http://127.0.0.1:8080"`
	Token     string `help:"Bearer token, if the gateway requires one. Other local users can see command lines, so prefer its variable or --token-file."`
	TokenFile string `name:"token-file" help:"File that contains the token. It is read again when it changes." placeholder:"FILE"`
	CA        string `name:"ca" help:"PEM file with the CA certificates to trust for HTTPS. The default is the system's CAs." placeholder:"FILE"`

	pipedToken, pipedCA *piped // see ReadPipes; nil for a regular file
}

// localGateway is where a local gateway listens by default.
const localGateway = "http://127.0.0.1:8080"

// Hooks are what an application may replace in a client. Both are optional.
type Hooks struct {
	Transport http.RoundTripper                     // sends the requests; Flags.CA then does not apply
	Token     func(context.Context) (string, error) // is asked once for each call, instead of the flags
}

// Client sends requests to one or more gateways. A response with an error status is returned as an error.
type Client struct {
	gateway            // that of the current attempt
	gateways []gateway // in order of preference
	ctx      context.Context

	// What the With functions and Failover set.
	meta        bool                         // users come with their meta
	private     bool                         // users come with their private attributes
	condition   string                       // the filter that an update or a delete requires; "" for none
	warn        func(string)                 // gets the warning about a query; may be nil
	noteSource  func(string, api.ScanReason) // is told what has served a query; may be nil
	noteDoubt   func()                       // is told of each attempt that may yet execute; may be nil
	lateTimeout time.Duration                // how long an attempt stays open, if that exceeds the gateway's timeout

	uncompressed bool // responses come without gzip

	// retriesUnreachable means to retry even if no gateway accepts a connection, which otherwise suggests a wrong URL.
	retriesUnreachable bool

	// All copies of a client share these.
	stamp *atomic.Pointer[stamp]
	slots chan struct{} // has an element for each of the retrySlots that is taken
}

// gateway is the way to one gateway.
type gateway struct {
	http      *http.Client
	transport *transport
	base      string        // the URL, without a trailing slash
	timeout   time.Duration // of an attempt; 0 for none
	health    *health
}

// WithContext returns a client whose requests end with ctx.
func WithContext(ctx context.Context, c Client) Client {
	c.ctx = ctx

	return c
}

// WithLateTimeout returns a client that waits this long for a response, and after its own timeout only makes a second
// attempt beside the first. So it leaves a hung gateway early, and yet it gets a slow one's response.
func WithLateTimeout(c Client, timeout time.Duration) Client {
	c.lateTimeout = timeout

	return c
}

// Failover returns a client that uses the gateways of the given clients, and avoids those that fail. It prefers them
// in a random order, so that many clients spread over all gateways.
func Failover(clients []Client) Client {
	c := join(clients)
	c.retriesUnreachable = true
	rand.Shuffle(len(c.gateways), reflect.Swapper(c.gateways))

	return c
}

// join returns a client with the gateways of all given clients.
func join(clients []Client) Client {
	c := clients[0]
	c.gateways = nil
	for _, other := range clients {
		c.gateways = append(c.gateways, other.gateways...)
	}

	return c
}

// Close closes a client's idle connections, and those that become idle before its next request.
func Close(c Client) {
	for _, g := range c.gateways {
		g.transport.latest.Load().trust.pool.CloseIdleConnections()
	}
}

// New returns a client whose requests each have the given timeout.
func New(flags Flags, timeout time.Duration) (Client, error) {
	return newClient(flags, timeout, newTemplate(timeout), Hooks{})
}

// NewWithHooks is like New, with an application's own transport or token.
func NewWithHooks(flags Flags, timeout time.Duration, hooks Hooks) (Client, error) {
	return newClient(flags, timeout, newTemplate(timeout), hooks)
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

// CheckCleartext fails for an address to which WithScheme would send a token in the clear: one of another machine,
// without a scheme. Whoever writes http:// has asked for that.
func CheckCleartext(address string) error {
	implied, err := url.Parse("http://" + address)
	if err != nil || !bareAddress.MatchString(address) || host.IsLoopback(implied.Hostname()) {
		return nil
	}

	return fmt.Errorf("a token for another machine needs a scheme: write https://%s, or http://%[1]s to send it "+
		"unencrypted", address)
}

// nextURL matches a comma between two URLs. Any other comma is part of a URL.
var nextURL = regexp.MustCompile(`(?i)\s*,\s*(https?://)`)

// isGatewayURL reports whether a URL can be that of a gateway. It rejects two likely mistakes: a list of hosts without
// their schemes, and the URL of a route.
func isGatewayURL(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	isOneHost := u.Hostname() != "" && !strings.Contains(u.Host, ",")
	isRoute := strings.Contains(u.Path+"/", usersPath+"/")

	return isHTTP && isOneHost && !isRoute
}

// newClient returns a client whose connections have the settings of template.
func newClient(flags Flags, timeout time.Duration, template *http.Transport, hooks Hooks) (Client, error) {
	c := Client{ctx: context.Background(), stamp: new(atomic.Pointer[stamp]), slots: make(chan struct{}, retrySlots)}
	c.stamp.Store(&stamp{})

	hasToken := strings.TrimSpace(flags.Token) != "" || flags.TokenFile != "" || hooks.Token != nil
	oneURLPerLine := nextURL.ReplaceAllString(flags.Gateway, "\n$1")
	for address := range strings.SplitSeq(oneURLPerLine, "\n") {
		base := WithScheme(address, flags.CA)
		target, err := url.Parse(base)
		if err != nil || !isGatewayURL(target) {
			return Client{}, flagErrorf("--gateway (or TANDEM_GATEWAY) %q: expected http://host:port or "+
				"https://host:port, such as %s", address, localGateway)
		}
		if err := CheckCleartext(address); err != nil && hasToken {
			return Client{}, flagErrorf("--gateway (or TANDEM_GATEWAY): %w", err)
		}

		t := &transport{flags: flags, hooks: hooks, gateway: target, template: template,
			latest: new(atomic.Pointer[credentials])}
		c.gateways = append(c.gateways, gateway{http: &http.Client{Transport: t}, transport: t,
			base: strings.TrimSuffix(base, "/"), timeout: timeout, health: new(health)})
	}

	token, err := readToken(flags)
	if err != nil {
		return Client{}, err
	}
	trusted, err := readTrust(flags, template, trust{})
	if err != nil {
		return Client{}, err
	}
	for _, g := range c.gateways {
		own := trust{pem: trusted.pem, pool: trusted.pool.Clone()} // so that abandon affects only one gateway
		g.transport.latest.Store(&credentials{token: token, trust: own})
	}
	c.gateway = c.gateways[0]

	return c, nil
}

// NewBulk returns a client for large requests and responses. A transfer has no overall time limit: it times out only
// when no byte has been sent or received for the duration timeout. Its batches and lists yield to other clients'
// requests, for up to 4 s each.
func NewBulk(flags Flags, timeout time.Duration) (Client, error) {
	template := newTemplate(timeout)
	template.HTTP2 = nil // pings would count as progress
	dialer := newDialer(timeout)
	template.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return progressConn{Conn: conn, timeout: timeout}, nil
	}

	c, err := newClient(flags, 0, template, Hooks{})
	for _, g := range c.gateways {
		g.transport.bulk = true
	}

	return c, err
}
