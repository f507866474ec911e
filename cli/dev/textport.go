package dev

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"tandem/wire/textapi"
)

// CertsVariable is the environment variable that names a certificate directory made by "node certs init". If it is set,
// queries use TLS with the certificate in the subdirectory "debug", and each process gets the certificate in the
// subdirectory named after it.
const CertsVariable = "TANDEM_BENCH_CERTS"

const (
	dialTimeout  = time.Second
	queryTimeout = 5 * time.Second
)

// Query sends a one-line command to a node and returns its one-line response.
func Query(addr, command string) (string, error) {
	conn, err := net.DialTimeout("tcp", addr, dialTimeout)
	if err != nil {
		return "", err
	}
	defer conn.Close()

	if dir := os.Getenv(CertsVariable); dir != "" {
		pair, pairErr := tls.LoadX509KeyPair(filepath.Join(dir, "debug/tls.crt"), filepath.Join(dir, "debug/tls.key"))
		ca, caErr := os.ReadFile(filepath.Join(dir, "debug/ca.crt"))
		if err := errors.Join(pairErr, caErr); err != nil {
			return "", fmt.Errorf("%s: %w", CertsVariable, err)
		}
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(ca)

		// Node certificates contain no host names, so the default verification is replaced by a check of the issuer.
		conn = tls.Client(conn, &tls.Config{
			Certificates:       []tls.Certificate{pair},
			MinVersion:         tls.VersionTLS13,
			InsecureSkipVerify: true,
			VerifyConnection: func(s tls.ConnectionState) error {
				_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots})
				return err
			},
		})
	}

	if err := conn.SetDeadline(time.Now().Add(queryTimeout)); err != nil {
		return "", err
	}
	if _, err := conn.Write([]byte(command + "\n")); err != nil {
		return "", err
	}

	response, err := bufio.NewReader(conn).ReadString('\n')
	return strings.TrimSuffix(response, "\n"), err
}

// QueryJSON sends a command to a node and decodes the response.
func QueryJSON[T any](addr, command string) (T, error) {
	var value T
	response, err := Query(addr, command)
	if err != nil {
		return value, err
	}

	err = json.Unmarshal([]byte(response), &value)
	return value, err
}

// QueryStatus returns a node's response to STATUS.
func QueryStatus(addr string) (textapi.Status, error) {
	return QueryJSON[textapi.Status](addr, "STATUS")
}
