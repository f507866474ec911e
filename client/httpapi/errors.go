package httpapi

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"tandem/gateway/api"
)

// The classes of error, for errors.Is.
var (
	// ErrPermanent marks failures that a retry cannot fix, such as a wrong URL, token or certificate.
	ErrPermanent = errors.New("permanent")

	// ErrTooLarge marks a request whose body exceeds a limit of the gateway or of a proxy. Such an error also matches
	// ErrPermanent.
	ErrTooLarge = errors.New("request too large")

	// ErrBusy marks a 429 or 503 response: the client should retry later, and need not make the request smaller.
	ErrBusy = errors.New("busy")

	// ErrUnreachable marks a request that was not sent, because no connection could be made.
	ErrUnreachable = errors.New("cannot reach the gateway")

	// ErrUncertain marks a failed write that may have been applied, or may still be.
	ErrUncertain = errors.New("uncertain")

	// ErrGap marks a feed that cannot resume from its token, because events are missing or the token is from another
	// cluster. Such an error also matches ErrPermanent.
	ErrGap = errors.New("gap in the feed")
)

// uncertainWrite is the warning about a failed write whose outcome is unknown. A gateway uses the same words.
const uncertainWrite = "the write may have been applied"

// detailsOfCodes recognize the problems of earlier gateways, which have no code.
var detailsOfCodes = map[string]*regexp.Regexp{
	api.CodeUncertain:     regexp.MustCompile(`may (have been|still)`),
	api.CodeIndexBuilding: regexp.MustCompile(`index is still being built`),
	api.CodeNoIndex:       regexp.MustCompile(`needs an index`),
}

// hasCode reports whether a problem has one of the codes in detailsOfCodes.
func hasCode(p Problem, code string) bool {
	return p.Code == code || p.Code == "" && detailsOfCodes[code].MatchString(p.Detail)
}

// temporaryStatuses are the HTTP statuses after which the same request may succeed a moment later.
var temporaryStatuses = []int{http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusBadGateway,
	http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusPreconditionRequired}

// uncertainError is the failure of a write that may have been applied.
type uncertainError struct{ error }

// Uncertain marks the error of a write as ErrUncertain.
func Uncertain(err error) error { return uncertainError{err} }

// Error appends the warning, unless the gateway's error already includes it.
func (e uncertainError) Error() string {
	if strings.Contains(e.error.Error(), uncertainWrite) {
		return e.error.Error()
	}

	return e.error.Error() + "; " + uncertainWrite
}

func (e uncertainError) Unwrap() []error { return []error{e.error, ErrUncertain} }

// flagError is an error whose format names flags. Its arguments are data, which may only look like flags.
type flagError struct {
	format string
	args   []any
}

func flagErrorf(format string, args ...any) error { return &flagError{format, args} }

func (e flagError) Error() string { return fmt.Errorf(e.format, e.args...).Error() }

func (e flagError) Unwrap() error { return fmt.Errorf(e.format, e.args...) }

// RenameFlags returns a text that quotes err, with the caller's names for the flags that err recommends.
func RenameFlags(text string, err error, names *strings.Replacer) string {
	if e, ok := errors.AsType[*flagError](err); ok {
		renamed := fmt.Errorf(names.Replace(e.format), e.args...)
		return strings.Replace(text, e.Error(), renamed.Error(), 1)
	}

	return text
}

// Problem is a gateway's explanation of why it rejected a request, or a line of a batch.
type Problem struct {
	Detail string
	Errors []api.FieldError
	Code   string // tells the causes of one status apart
	Field  string // the field that Code refers to

	Position int // the character, from 1, at which the parameter filter is invalid
}

// problemText returns a problem's detail and its invalid fields.
func problemText(p Problem) string {
	text := p.Detail
	for _, field := range p.Errors {
		text += "; " + field.Field + ": " + field.Detail
	}

	return text
}

// failure is why a request failed.
type failure struct {
	error
	status      int  // of a response that rejected the request; 0 for any other failure
	permanent   bool // for a failure without a status
	unsent      bool // the request failed before any gateway was involved
	unconnected bool // dialing or the TLS handshake failed
	byGateway   bool // the response has the form of a gateway's, and so is probably not from a proxy
	noRoute     bool // a 404 about the URL
	retryAfter  time.Duration
	problem     Problem
	stamp       string // from the response
}

func (f failure) Unwrap() error { return f.error }

// Is reports whether the failure belongs to a class.
func (f failure) Is(class error) bool {
	switch class {
	case ErrPermanent:
		isClientError := f.status/100 == 4 && !slices.Contains(temporaryStatuses, f.status)
		return f.permanent || f.status == http.StatusNotImplemented || isClientError
	case ErrTooLarge:
		return f.status == http.StatusRequestEntityTooLarge
	case ErrBusy:
		return f.status == http.StatusTooManyRequests || f.status == http.StatusServiceUnavailable
	case ErrGap:
		return f.status == http.StatusGone && f.byGateway
	}

	return false
}

// StatusOf returns the HTTP status with which a request was rejected. It returns 0 for any other error, including a 404
// that is about the URL and not about a user.
func StatusOf(err error) int {
	failed, _ := errors.AsType[failure](err)
	return failed.status
}

// lacksRoute reports whether the server does not know a request's path, as with a gateway of an earlier release.
func lacksRoute(err error) bool {
	failed, _ := errors.AsType[failure](err)
	return failed.noRoute
}

// ProblemOf returns the problem with which a request was rejected, if there is one.
func ProblemOf(err error) Problem {
	failed, _ := errors.AsType[failure](err)
	return failed.problem
}

// IsTemporary reports whether a request that failed with err may succeed a moment later, or at another gateway.
func IsTemporary(err error) bool {
	failed, _ := errors.AsType[failure](err)
	return !errors.Is(err, ErrPermanent) && (failed.status == 0 || slices.Contains(temporaryStatuses, failed.status))
}

// severityOf returns what the result of an attempt says about its gateway. A healthy one has given the response that
// any other would give.
func severityOf(err error) severity {
	failed, _ := errors.AsType[failure](err)
	switch {
	case err == nil:
		return healthy
	case !failed.byGateway:
		return broken
	case failed.status >= http.StatusInternalServerError, slices.Contains(temporaryStatuses, failed.status):
		return refusing
	case failed.status == http.StatusUnauthorized: // this gateway may not have loaded the token or its key
		return refusing
	}

	return healthy
}

func isOverload(f failure) bool { return f.problem.Code == api.CodeOverloaded }

// MayBeApplied reports whether one attempt at a write may have taken effect although it failed with err. Of the server
// errors, only a gateway's own 503 without a warning rules that out.
func MayBeApplied(err error) bool {
	failed, _ := errors.AsType[failure](err)
	switch {
	case errors.Is(err, ErrUncertain):
		return true
	case failed.unsent, failed.status == http.StatusTooManyRequests, failed.problem.Code == api.CodeStaleStamp:
		return false
	case errors.Is(err, ErrPermanent), errors.Is(err, ErrUnreachable):
		return false
	case failed.status == http.StatusServiceUnavailable && failed.byGateway:
		return hasCode(failed.problem, api.CodeUncertain)
	}

	return true
}

// IsDenied reports whether a request failed because its token is missing, invalid or has too low a role.
func IsDenied(err error) bool {
	failed, _ := errors.AsType[failure](err)
	return failed.status == http.StatusUnauthorized || failed.status == http.StatusForbidden
}

// MayBeTooSlow reports whether a smaller request might succeed where a request failed with err, for example after a
// timeout or a connection that broke halfway.
func MayBeTooSlow(err error) bool {
	return err != nil && !errors.Is(err, ErrPermanent) && !errors.Is(err, ErrBusy) && !errors.Is(err, ErrUnreachable)
}

// sendFailure describes a request to host that got no response, and names the flag that may correct it.
func sendFailure(host string, err error) failure {
	if wrapper, hasURL := errors.AsType[*url.Error](err); hasURL {
		err = wrapper.Err // the URL can be very long, with a resume token or many ids
	}
	if network, ok := errors.AsType[*net.OpError](err); ok && (network.Op == "dial" || network.Op == "proxyconnect") {
		return failure{error: flagErrorf("%w at %s (--gateway): %w", ErrUnreachable, host, network), unconnected: true}
	}

	_, unknownCA := errors.AsType[x509.UnknownAuthorityError](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	notTLS = notTLS || errors.Is(err, http.ErrSchemeMismatch)

	advice := ""
	switch {
	case unknownCA:
		advice = "; give the gateway's CA certificate with --ca"
	case notTLS:
		advice = "; if this port serves plain HTTP, use http:// in --gateway"
	}

	return failure{error: flagErrorf("no response from %s (--gateway): %w"+advice, host, err),
		permanent: unknownCA || untrusted || notTLS, unconnected: unknownCA || untrusted || notTLS}
}

// refusal describes a response with an error status.
func refusal(response *http.Response) failure {
	var problem Problem
	body, _ := io.ReadAll(io.LimitReader(response.Body, MaxResponseBytes))   // the status is enough
	_ = json.Unmarshal(body, &problem, json.MatchCaseInsensitiveNames(true)) // a proxy may send no JSON

	text := cmp.Or(problemText(problem), "the server returned "+response.Status)

	seconds, _ := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 16) // 0 if the header is absent or a date
	f := failure{status: response.StatusCode, retryAfter: time.Duration(seconds) * time.Second, problem: problem,
		byGateway: problem.Detail != "" || response.Header.Get(api.ShardsHeader) != "", error: errors.New(text),
		stamp: response.Header.Get(api.StampHeader)}

	isAboutUser := problem.Code == api.CodeUserNotFound || problem.Code == "" && strings.HasPrefix(text, "user ")

	switch {
	case f.status == http.StatusGone && len(body) == 0: // a proxy's own response would be a page
		f.byGateway = true
	case f.status == http.StatusUnauthorized || f.status == http.StatusForbidden:
		if problem.Detail != "" {
			text = response.Status + ": " + text
		}
		f.error = flagErrorf("a token with a sufficient role is required (--token-file or TANDEM_TOKEN): %s", text)
	case f.status == http.StatusNotFound && !isAboutUser:
		target := *response.Request.URL
		target.RawQuery = ""
		f = failure{permanent: true, error: flagErrorf("no gateway at %s (--gateway): %s", target.Redacted(), text)}
		f.noRoute = true
	}

	return f
}
