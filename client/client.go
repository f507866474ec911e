package client

import (
	"cmp"
	"context"
	"iter"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"tandem/client/httpapi"
)

// Options are the settings of a client. All are optional. [Connect] rejects those of the other transport.
type Options struct {
	// Logger is told about lost connections, failovers and interrupted feeds. Without one, the client logs nothing.
	Logger *slog.Logger

	// For gateways.

	Token          string        // the bearer token
	TokenFile      string        // a file with the token, which is read again when it changes
	TokenSource    TokenSource   // supplies a token that changes
	CAFile         string        // a PEM file with the CAs to trust for HTTPS, instead of the system's
	AttemptTimeout time.Duration // the longest wait for one response; by default 10 s, with a second attempt after 2 s

	// Transport sends the HTTP requests instead of the client's own connections. It must end a request when its context
	// ends, and must not repeat one itself, except as net/http does. Close leaves it open.
	Transport http.RoundTripper

	// For the direct transport.

	CertDir     string // a directory with ca.crt, tls.crt and tls.key for mutual TLS, which are reloaded when they change
	MaxInFlight int    // how many gets and writes are sent at a time while the others wait; the default is 512
}

// TokenSource supplies bearer tokens. It is asked once for each call, concurrently, so it should cache them. If it
// fails, the call fails with [ErrUnavailable], and has had no effect.
type TokenSource interface {
	Token(ctx context.Context) (string, error)
}

// TokenFunc makes a function a [TokenSource].
type TokenFunc func(ctx context.Context) (string, error)

// Token calls f.
func (f TokenFunc) Token(ctx context.Context) (string, error) { return f(ctx) }

// Client is a connection to a cluster. Get one from [Connect]. It is safe for concurrent use.
type Client struct {
	transport transport
	life      context.Context // ends with Close
	close     func()
}

// queryGoal is what a query asks for.
type queryGoal int

const (
	wantPage queryGoal = iota
	wantCount
)

// transport carries out requests. Pass its errors through publicError.
type transport interface {
	// do runs a write other than a replace, or a get from opGet. It returns op.err if that is set.
	do(ctx context.Context, op Op) (User, error)

	// erase deletes and erases the user with a valid id.
	erase(ctx context.Context, id string) error

	// getAll returns the users that exist among up to api.MaxIDs valid ids, in their order.
	getAll(ctx context.Context, ids []string) ([]User, error)

	// writeAll runs valid writes concurrently, and stores their results. No two of them have the same user.
	writeAll(ctx context.Context, ops []Op, results []Result)

	// query returns a page or a count of the users that some REST parameters select. The page of a count has only its
	// Source.
	query(ctx context.Context, values url.Values, goal queryGoal) (Page, int, error)

	// feed iterates over the batches of the change feed. An error is the last element.
	feed(ctx context.Context, q httpapi.FeedQuery) iter.Seq2[httpapi.Batch, error]

	// withPrivate returns a transport with the same connections, whose users include their private attributes.
	withPrivate() transport

	close()
}

// Connect returns a client for the cluster at a URL, which has one of these forms:
//
//	http://gw-0:8080,http://gw-1:8080       one or more gateways, with http or https
//	tandem://db-0:7400,db-1:7400            one or more nodes, from which the client learns the others
//
// For gateways, Connect sends nothing. For nodes, it waits up to 5 s for the cluster to respond. ctx limits only that
// wait.
//
// With [Options].CertDir, the client may not ask the nodes about their cluster. The URL then repeats the gateways'
// settings: all nodes in the order of --nodes, and the cluster's name and shards unless they are the defaults:
//
//	tandem://db-0=10.0.0.5:7400,db-1=10.0.0.6:7400,db-2=10.0.0.7:7400?cluster=accounts&shards=48
//
// A node's name defaults to the first label of its host name. For IP addresses and localhost, the names default to
// db-0, db-1 and so on.
func Connect(ctx context.Context, url string, options Options) (*Client, error) {
	options.Logger = cmp.Or(options.Logger, slog.New(slog.DiscardHandler))
	life, end := context.WithCancel(context.Background())

	var t transport
	var err error
	if nodes, isDirect := strings.CutPrefix(url, directScheme); isDirect {
		t, err = connectDirect(ctx, life, nodes, options)
	} else {
		t, err = connectREST(life, url, options)
	}
	if err != nil {
		end()
		return nil, err
	}

	return &Client{transport: t, life: life, close: sync.OnceFunc(func() {
		end()
		t.close()
	})}, nil
}

// WithPrivate returns a client whose users include their private attributes. Its Replace, or a patch that removes all
// attributes, also removes those. Through gateways, its token needs the permission private. The two clients share their
// connections, so closing either closes both.
func (c Client) WithPrivate() *Client {
	return &Client{transport: c.transport.withPrivate(), life: c.life, close: c.close}
}

// Close closes the client's connections and ends its goroutines. A call that is in progress either finishes or fails
// with [ErrClosed], as all later calls do. The result is always nil.
func (c Client) Close() error {
	c.close()

	return nil
}
