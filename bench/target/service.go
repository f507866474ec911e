package target

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"tandem/bench/rig"
	"tandem/client/httpapi"
	"tandem/internal/textfile"
)

// AccessFlags configure authentication and TLS for a service.
type AccessFlags struct {
	Header []string `short:"H" help:"Header to send with every request. Repeatable." sep:"none" placeholder:"'NAME: VALUE'"`
	Token  string   `help:"Bearer token to send with every request." placeholder:"TOKEN"`
	CA     string   `name:"ca" help:"PEM file of trusted CA certificates (default: the system's)." type:"existingfile"`
}

// DialectFlags describe how a service differs from a Tandem gateway.
type DialectFlags struct {
	Fields  string   `help:"JSON file that maps Tandem's field names to the target's, such as {\"name\":\"fullName\"}." type:"existingfile"`
	Without []string `help:"Features that the target does not support: ${lackHelp}. Their checks are skipped and listed in the report." placeholder:"NAME"`
}

// Service describes a REST service: its address, its credentials, and how it differs from a Tandem gateway.
type Service struct {
	URL         string
	Header      http.Header    // sent with every request
	Roots       *x509.CertPool // trusted CAs; nil for the system's
	Fields      fieldNames     // the service's JSON field names; nil if they are the same as Tandem's
	Unsupported Unsupported

	// Direct, if set, is the URL of the nodes, to which a job sends its operations. URL then serves only to observe the
	// cluster, and equals Direct if no gateway is known.
	Direct string
}

// NewService validates the flags that describe a service, and returns the service. flag is the name of the flag or
// argument that supplied url, for error messages.
func NewService(flag, url string, access AccessFlags, dialect DialectFlags) (Service, error) {
	baseURL, err := parseTarget(flag, httpapi.WithScheme(url, access.CA))
	if err != nil {
		return Service{}, err
	}

	header, err := parseHeaders(access.Header, access.Token)
	if err != nil {
		return Service{}, fmt.Errorf("%w: %w", rig.ErrSettings, err)
	}

	if err := httpapi.CheckCleartext(url); err != nil && len(header) > 0 { // any header may be a credential
		return Service{}, fmt.Errorf("%w: %s: %w", rig.ErrSettings, flag, err)
	}

	roots, err := readRoots(access.CA)
	if err != nil {
		return Service{}, fmt.Errorf("%w: --ca %s: expected PEM certificates: %w", rig.ErrSettings, access.CA, err)
	}

	fields, err := readFieldNames(dialect.Fields)
	if err != nil {
		return Service{}, fmt.Errorf(`%w: --fields %s: expected JSON such as {"name":"fullName"}: %w`,
			rig.ErrSettings, dialect.Fields, err)
	}

	unsupported, err := parseUnsupported(dialect.Without)
	if err != nil {
		return Service{}, fmt.Errorf("%w: --without: %w", rig.ErrSettings, err)
	}

	return Service{URL: baseURL, Header: header, Roots: roots, Fields: fields, Unsupported: unsupported}, nil
}

// parseHeaders parses "Name: value" lines, and adds the header for a bearer token (RFC 6750, section 2.1).
func parseHeaders(lines []string, token string) (http.Header, error) {
	header := http.Header{}
	for _, line := range lines {
		name, value, hasColon := strings.Cut(line, ":")
		value = strings.TrimSpace(value)
		if !hasColon || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			// The value may be a secret, so it is not printed.
			return nil, fmt.Errorf("--header: expected 'Name: value', found %d characters starting with %.20q",
				len(line), name)
		}
		header.Add(name, value)
	}

	switch {
	case token == "":
		return header, nil
	case header.Get("Authorization") != "":
		return nil, errors.New("--token and --header Authorization cannot be combined")
	case !httpguts.ValidHeaderFieldValue(token) || strings.ContainsAny(token, " \t"):
		return nil, errors.New("--token: expected printable characters without spaces")
	}

	header.Set("Authorization", "Bearer "+token)
	return header, nil
}

// readRoots reads a PEM file of CA certificates. It returns nil for an empty path.
func readRoots(path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil
	}

	pem, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, errors.New("no certificate found")
	}
	return roots, nil
}

// LocalURL is the default address of a local cluster's gateway.
const LocalURL = "http://127.0.0.1:8080"

// DefaultURL returns the target to use if no flag names one. The gateway's status, import and export commands have the
// same default.
func DefaultURL() string { return cmp.Or(os.Getenv("TANDEM_GATEWAY"), LocalURL) }

// parseTarget validates the base URL given in a flag and returns it without a trailing slash. The URL may have a path,
// to which bench appends /api/user.
func parseTarget(flag, text string) (string, error) {
	reject := func(reason string) (string, error) {
		return "", fmt.Errorf("%w: %s %q: %s; expected http://host:port or https://host:port, such as %s",
			rig.ErrSettings, flag, text, reason, LocalURL)
	}

	if strings.HasPrefix(text, DirectScheme) {
		return reject("this command needs a gateway")
	}

	u, err := url.Parse(text)
	if err != nil || !strings.Contains(text, "://") {
		return reject("not an absolute URL")
	}

	afterIPv6 := u.Host[strings.LastIndex(u.Host, "]")+1:]
	_, afterColon, hasColon := strings.Cut(afterIPv6, ":")
	port, portErr := strconv.ParseUint(u.Port(), 10, 16)

	switch {
	case u.Scheme != "http" && u.Scheme != "https":
		return reject("unsupported scheme " + strconv.Quote(u.Scheme))
	case u.Hostname() == "":
		return reject("no host")
	case hasColon && afterColon == "", u.Port() != "" && (portErr != nil || port == 0):
		return reject("the port must be a number from 1 to 65535")
	case u.User != nil || u.RawQuery != "" || u.ForceQuery || u.Fragment != "" || strings.HasSuffix(text, "#"):
		return reject("user info, query and fragment are not allowed")
	case strings.Contains(u.Path+"/", "/api/user/"):
		return reject("omit /api/user, which bench appends")
	}

	return strings.TrimRight(u.Scheme+"://"+u.Host+u.EscapedPath(), "/"), nil
}

// HostPort returns the host and port of a service's URL. The port defaults to that of the scheme.
func HostPort(baseURL string) (host, port string) {
	u, err := url.Parse(baseURL)
	if err != nil {
		return "", ""
	}

	defaultPorts := map[string]string{"http": "80", "https": "443"}
	return u.Hostname(), cmp.Or(u.Port(), defaultPorts[u.Scheme])
}

// Unsupported marks the features that a service does not have. Their checks are skipped.
type Unsupported struct{ ETag, Total, After, Conflict, Codes, Body bool }

// UnsupportedHelp lists the values of --without.
const UnsupportedHelp = "etag, total, after, conflict, codes, body"

// skippedChecks describes what goes unchecked for each value of --without.
var skippedChecks = map[string]string{
	"etag":     "ETag and If-Match: conditional updates were sent unconditionally",
	"total":    "totals of lists (X-Total-Count)",
	"after":    "cursor pagination (after, Link): the final listing used offsets",
	"conflict": "creates of existing users (409): none were sent",
	"codes":    "the exact 2xx status of a response",
	"body":     "response bodies of writes: their effect was checked by reads",
}

// parseUnsupported parses the values of --without.
func parseUnsupported(names []string) (Unsupported, error) {
	for _, name := range names {
		if skippedChecks[name] == "" {
			return Unsupported{}, fmt.Errorf("expected any of %s, found %q", UnsupportedHelp, name)
		}
	}

	return Unsupported{
		ETag:     slices.Contains(names, "etag"),
		Total:    slices.Contains(names, "total"),
		After:    slices.Contains(names, "after"),
		Conflict: slices.Contains(names, "conflict"),
		Codes:    slices.Contains(names, "codes"),
		Body:     slices.Contains(names, "body"),
	}, nil
}

// SkippedChecks describes, for a report, the checks that the values of --without disable.
func SkippedChecks(names []string) []string {
	checks := []string{}
	for _, name := range slices.Sorted(slices.Values(names)) {
		checks = append(checks, skippedChecks[name])
	}
	return slices.Compact(checks)
}
