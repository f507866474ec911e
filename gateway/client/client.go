package client

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"

	"tandem/shard/feed"
	"tandem/wire/textfile"
)

// Flags specify how to reach a gateway.
type Flags struct {
	Gateway   string `help:"URL of the gateway." default:"http://127.0.0.1:8080"`
	Token     string `help:"Bearer token, if the gateway requires one. Other local users can see command lines, so prefer the environment variable or --token-file."`
	TokenFile string `name:"token-file" help:"File that contains the token." placeholder:"FILE"`
	CA        string `name:"ca" help:"PEM file with the CA certificates to trust for HTTPS. The default is the system's CAs." placeholder:"FILE"`
}

// MaxResponseBytes limits how much of a response is read, except for lists and batches.
const MaxResponseBytes = 1 << 20

// localGateway is where a local gateway listens by default.
const localGateway = "http://127.0.0.1:8080"

// ErrPermanent marks failures that a retry cannot fix, such as a wrong URL, token or certificate.
var ErrPermanent = errors.New("permanent")

// ErrTooLarge marks a request whose body exceeds a limit of the gateway or of a proxy. Such an error also matches
// ErrPermanent.
var ErrTooLarge = errors.New("request too large")

// ErrBusy marks a 429 or 503 response: the client should retry later, and need not make the request smaller.
var ErrBusy = errors.New("busy")

// errDenied marks an error that responseError returns for a 401 or 403 response. IsDenied needs this mark, because
// StatusOf returns 0 for such errors.
var errDenied = errors.New("denied")

// IsDenied reports whether a request failed because its token is missing, invalid or has too low a role.
func IsDenied(err error) bool {
	status := StatusOf(err)

	return status == http.StatusUnauthorized || status == http.StatusForbidden || errors.Is(err, errDenied)
}

// classifiedError makes an error match a class, such as ErrPermanent or ErrBusy, without changing its text.
type classifiedError struct {
	error
	class error
}

func (e classifiedError) Unwrap() []error { return []error{e.error, e.class} }

// Client sends requests to one gateway. A response with an error status is returned as an error.
type Client struct {
	http *http.Client
	base string // the gateway's URL, without a trailing slash
}

// New returns a client whose requests each have the given timeout.
func New(flags Flags, timeout time.Duration) (Client, error) {
	gateway, err := url.Parse(flags.Gateway)
	isHTTP := err == nil && (gateway.Scheme == "http" || gateway.Scheme == "https") && gateway.Hostname() != ""
	if !isHTTP || strings.Contains(gateway.Path+"/", "/api/user/") {
		return Client{}, fmt.Errorf("--gateway (or TANDEM_GATEWAY) %q: expected http://host:port or "+
			"https://host:port, such as %s", flags.Gateway, localGateway)
	}

	token, err := readToken(flags)
	if err != nil {
		return Client{}, err
	}

	transport := http.DefaultTransport.(*http.Transport).Clone()
	if flags.CA != "" {
		text, err := textfile.Read(flags.CA)
		if err != nil {
			return Client{}, fmt.Errorf("--ca: %w", err)
		}

		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(text) {
			return Client{}, fmt.Errorf("--ca: %s contains no PEM certificates", flags.CA)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	}

	return Client{
		http: &http.Client{Timeout: timeout, Transport: gatewayTransport{transport, token, gateway}},
		base: strings.TrimSuffix(flags.Gateway, "/"),
	}, nil
}

// readToken returns the token, or "" if there is none. Its errors never quote the token.
func readToken(flags Flags) (string, error) {
	token, source := strings.TrimSpace(flags.Token), "--token (or TANDEM_TOKEN)"

	if flags.TokenFile != "" {
		text, err := textfile.Read(flags.TokenFile)
		if err != nil {
			return "", fmt.Errorf("--token-file: %w", err)
		}
		if token == "" {
			token, source = strings.TrimSpace(string(text)), "--token-file "+flags.TokenFile
		}
	}

	if strings.ContainsFunc(token, func(r rune) bool { return unicode.IsControl(r) && r != '\t' }) {
		return "", fmt.Errorf("%s: expected only the token, found several lines or a control character", source)
	}

	// Catch a resume token of the feed that was given as the API token. A gateway without authentication would ignore
	// it, and the feed would start over with a copy of all users.
	if _, err := feed.DecodeToken(token); err == nil {
		return "", fmt.Errorf("%s: expected an API token, found a resume token of the change feed; give that with "+
			"--since", source)
	}

	return token, nil
}

// gatewayTransport sends the token to its gateway only, never to the target of a redirect elsewhere. It turns error
// responses into errors.
type gatewayTransport struct {
	http.RoundTripper
	token   string
	gateway *url.URL
}

func (t gatewayTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	isSafe := r.URL.Scheme == t.gateway.Scheme || r.URL.Scheme == "https"
	if t.token != "" && isSafe && r.URL.Host == t.gateway.Host {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+t.token)
	}

	response, err := t.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, explainTLS(err)
	}
	if response.StatusCode < http.StatusBadRequest {
		return response, nil
	}
	defer response.Body.Close()

	return nil, responseError(response)
}

// explainTLS marks a failed handshake as permanent, and names the flag that corrects it. Other errors stay as they are.
func explainTLS(err error) error {
	if _, unknownCA := errors.AsType[x509.UnknownAuthorityError](err); unknownCA {
		return classifiedError{fmt.Errorf("%w; give the gateway's CA certificate with --ca", err), ErrPermanent}
	}
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return classifiedError{err, ErrPermanent}
	}
	if _, notTLS := errors.AsType[tls.RecordHeaderError](err); notTLS {
		return classifiedError{fmt.Errorf("%w; if this port serves plain HTTP, use http:// in --gateway", err), ErrPermanent}
	}

	return err
}

// responseError describes a response with an error status.
func responseError(response *http.Response) error {
	var problem struct{ Detail string }
	_ = json.NewDecoder(io.LimitReader(response.Body, MaxResponseBytes)).Decode(&problem) // a proxy may send no JSON
	err := errors.New(strings.TrimSuffix("the gateway returned "+response.Status+": "+problem.Detail, ": "))

	switch status := response.StatusCode; {
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		err = fmt.Errorf("a token with a sufficient role is required (--token-file or TANDEM_TOKEN): %w", err)
		return classifiedError{err, errors.Join(errDenied, ErrPermanent)}
	case status == http.StatusRequestEntityTooLarge:
		return classifiedError{err, errors.Join(ErrTooLarge, ErrPermanent)}
	case status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable:
		return classifiedError{err, ErrBusy}
	case status < http.StatusInternalServerError && status != http.StatusRequestTimeout:
		return classifiedError{err, ErrPermanent}
	}

	return err
}
