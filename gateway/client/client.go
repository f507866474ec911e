package client

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
)

// Flags are how a command reaches a gateway.
type Flags struct {
	Gateway   string `help:"The gateway to ask." default:"http://127.0.0.1:8080"`
	Token     string `help:"The token that it wants, if it wants one. Others on this machine can read command lines: give it in the environment, or in a file."`
	TokenFile string `name:"token-file" help:"File with the token." placeholder:"FILE"`
	CA        string `name:"ca" help:"File with the authorities whose certificates hold for https, in PEM; by default those of this machine." placeholder:"FILE"`
}

// localGateway is where a local gateway listens by default.
const localGateway = "http://127.0.0.1:8080"

// ErrPermanent is the class of failures that no later try changes: of a wrong URL, token or certificate.
var ErrPermanent = errors.New("permanent")

// permanentError marks an error as ErrPermanent and leaves its text as it is.
type permanentError struct{ error }

func (permanentError) Is(class error) bool { return class == ErrPermanent }

func (e permanentError) Unwrap() error { return e.error }

// Client sends requests to one gateway. A response with an error status is returned as an error.
type Client struct {
	http *http.Client
	base string // the gateway's URL, without a trailing slash
}

// tokenCarrier shows a token to the gateway that it is for, and to no other server that an answer may lead to. Answers
// that refuse are errors, which say why.
type tokenCarrier struct {
	http.RoundTripper
	header  string
	gateway *url.URL
}

func (c tokenCarrier) RoundTrip(r *http.Request) (*http.Response, error) {
	isSafe := r.URL.Scheme == c.gateway.Scheme || r.URL.Scheme == "https"
	if c.header != "" && isSafe && r.URL.Host == c.gateway.Host {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", c.header)
	}
	answer, err := c.RoundTripper.RoundTrip(r)
	_, distrusted := errors.AsType[*tls.CertificateVerificationError](err)
	if _, plain := errors.AsType[tls.RecordHeaderError](err); distrusted || plain {
		return nil, permanentError{err}
	}
	if err != nil || answer.StatusCode < http.StatusBadRequest {
		return answer, err
	}
	defer answer.Body.Close()
	problem := struct{ Detail string }{}
	_ = json.NewDecoder(io.LimitReader(answer.Body, MaxResponseBytes)).Decode(&problem) // others say nothing more
	err = errors.New(strings.TrimSpace("the gateway answers " + answer.Status + " " + problem.Detail))
	if answer.StatusCode == http.StatusUnauthorized || answer.StatusCode == http.StatusForbidden {
		err = fmt.Errorf("the gateway wants a token that allows this (--token): %w", err)
	}
	temporary := answer.StatusCode == http.StatusRequestTimeout || answer.StatusCode == http.StatusTooManyRequests
	if answer.StatusCode < http.StatusInternalServerError && !temporary {
		err = permanentError{err}
	}
	return nil, err
}

// New makes the client of a command, which waits so long for an answer.
func New(a Flags, patience time.Duration) (Client, error) {
	gateway, err := url.Parse(a.Gateway)
	isWeb := err == nil && (gateway.Scheme == "http" || gateway.Scheme == "https") && gateway.Hostname() != ""
	if !isWeb || strings.Contains(gateway.Path+"/", "/api/user/") {
		return Client{}, fmt.Errorf("--gateway (or TANDEM_GATEWAY) %q: expected http://host:port or https://host:port, such as %s",
			a.Gateway, localGateway)
	}
	token, transport := a.Token, http.DefaultTransport.(*http.Transport).Clone()
	if a.TokenFile != "" {
		text, err := os.ReadFile(a.TokenFile)
		if err != nil {
			return Client{}, err
		}
		token = cmp.Or(token, strings.TrimSpace(string(text)))
	}
	if a.CA != "" {
		text, err := os.ReadFile(a.CA)
		if err != nil {
			return Client{}, err
		}
		authorities := x509.NewCertPool()
		if !authorities.AppendCertsFromPEM(text) {
			return Client{}, fmt.Errorf("--ca: %s has no certificates in PEM", a.CA)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: authorities}
	}
	if token != "" {
		token = "Bearer " + token
	}
	return Client{
		http: &http.Client{Timeout: patience, Transport: tokenCarrier{transport, token, gateway}},
		base: strings.TrimSuffix(a.Gateway, "/"),
	}, nil
}

// MaxResponseBytes is how many bytes of a short response are read.
const MaxResponseBytes = 1 << 20
