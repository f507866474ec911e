package certs

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"tandem/internal/textfile"
)

// Server returns the TLS configuration for an HTTPS server, and starts a goroutine that reloads the certificate and key
// when the files change. Existing connections keep the old certificate. Errors wrap ErrFiles.
func Server(certFile, keyFile string, log *slog.Logger) (*tls.Config, error) {
	pipes := textfile.ReadPipes(certFile, keyFile)
	pair, text, err := loadKeyPair(certFile, keyFile, pipes)
	if err != nil {
		return nil, err
	}

	current := &atomic.Pointer[tls.Certificate]{}
	current.Store(pair)
	go watchKeyPair(current, certFile, keyFile, pipes, text, log)

	return &tls.Config{
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return current.Load(), nil },
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"h2", "http/1.1"},
	}, nil
}

// loadKeyPair loads a certificate and its key. Even on error it returns the bytes of both files, so that the caller can
// detect changes.
func loadKeyPair(certFile, keyFile string, pipes textfile.Pipes) (*tls.Certificate, []byte, error) {
	cert, certErr := textfile.Read(certFile, pipes)
	key, keyErr := textfile.Read(keyFile, pipes)
	text := slices.Concat(cert, key)
	if err := errors.Join(certErr, keyErr); err != nil {
		return nil, text, fmt.Errorf("%w: %s and %s: %w", ErrFiles, certFile, keyFile, err)
	}

	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, text, fmt.Errorf("%w: %s and %s: %w", ErrFiles, certFile, keyFile, err)
	}
	return &pair, text, nil
}

// watchKeyPair reloads the HTTPS certificate when its files change, and warns before the certificate expires. It
// reloads only after two consecutive polls read the same bytes, because a half-written file may lack the intermediate
// certificates.
func watchKeyPair(current *atomic.Pointer[tls.Certificate], certFile, keyFile string, pipes textfile.Pipes,
	loaded []byte, log *slog.Logger) {
	previous := loaded // what the previous poll read
	lastError := ""    // the error logged last, so that it is not logged on every poll
	var warned time.Time

	for range time.Tick(pollInterval) {
		pair, text, err := loadKeyPair(certFile, keyFile, pipes)
		settled := bytes.Equal(text, previous)
		previous = text

		switch {
		case err == nil:
			lastError = ""
		case err.Error() != lastError:
			lastError = err.Error()
			log.Error("cannot reload HTTPS certificate; keeping the previous one", "error", err)
		}

		if err == nil && settled && !bytes.Equal(text, loaded) {
			current.Store(pair)
			loaded = text
			warned = time.Time{}
			log.Info("reloaded HTTPS certificate", "file", certFile)
		}

		left := time.Until(servedExpiry(current.Load()))
		if left < ExpiryWarning && time.Since(warned) > expiryLogInterval {
			warned = time.Now()
			log.Warn("HTTPS certificate expires soon", "file", certFile, "days left", int(left/(24*time.Hour)))
		}
	}
}
