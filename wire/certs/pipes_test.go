package certs

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// pipeWith returns the path of a pipe that holds a short text, as the shell's <(command) does.
func pipeWith(t *testing.T, text []byte) string {
	t.Helper()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = reader.Close() })
	defer writer.Close()

	if _, err := writer.Write(text); err != nil {
		t.Fatal(err)
	}

	return fmt.Sprint("/dev/fd/", reader.Fd())
}

func TestAReloadKeepsThePipedKeyAndRevocations(t *testing.T) {
	t.Parallel()
	now := time.Now()
	ca := authority(t, now)
	own := issue(t, ca, nodeID, now, year)
	dir := certDir(t, ca.Cert, own)
	source, err := Start(Settings{Certs: dir, TLSKey: pipeWith(t, own.Key), TLSRevoked: pipeWith(t, []byte("abc"))},
		nodeID, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer Stop(source)

	before := source.Now().trust.Roots
	put(t, dir, CAName, slices.Concat(ca.Cert, authority(t, now).Cert))
	await(t, source, func(c Credentials) bool { return !c.trust.Roots.Equal(before) })
	if revoked := source.Now().trust.Revoked; len(revoked) != 1 {
		t.Errorf("got the revocations %v, want the piped one", revoked)
	}
}

func TestAnHTTPSCertificateIsReloadedBesideAPipedKey(t *testing.T) {
	t.Parallel()
	ca := authority(t, time.Now())
	own := issue(t, ca, gatewayID, time.Now(), year)
	dir := certDir(t, ca.Cert, own)
	config, err := Server(filepath.Join(dir, CertName), pipeWith(t, own.Key), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}

	put(t, dir, CertName, slices.Concat(own.Cert, ca.Cert))
	for range 3000 {
		if served, _ := config.GetCertificate(nil); len(served.Certificate) == 2 {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Error("the longer chain is not served")
}
