package httpapi

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"strings"
	"unicode"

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

	return &piped{text: text, err: err}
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
	source, path := "--token (or TANDEM_TOKEN)", "" // where the token is from, for errors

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

	return trust{pem: text, pool: pool}, nil
}
