package certs

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/shard"
)

const (
	day  = 24 * time.Hour
	year = 365 * day
)

var (
	nodeID    = shard.Identity{Cluster: "c", Role: shard.RoleNode, Name: "db-0"}
	gatewayID = shard.Identity{Cluster: "c", Role: shard.RoleGateway, Name: "gw"}
)

func authority(t testing.TB, now time.Time) Pair {
	t.Helper()
	ca, err := NewAuthority("c", now, 10*year)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

func issue(t testing.TB, ca Pair, who shard.Identity, now time.Time, life time.Duration) Pair {
	t.Helper()
	p, err := Issue(ca, Wanted{Who: who, Life: life}, now)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// certDir creates a --certs directory.
func certDir(t testing.TB, ca []byte, p Pair) string {
	t.Helper()
	dir := t.TempDir()
	put(t, dir, CAName, ca)
	put(t, dir, CertName, p.Cert)
	put(t, dir, KeyName, p.Key)
	return dir
}

func put(t testing.TB, dir, name string, text []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func leafOf(t testing.TB, p Pair) *x509.Certificate {
	t.Helper()
	found, err := parseCertificates(p.Cert)
	if err != nil {
		t.Fatal(err)
	}
	return found[0]
}

// revocations returns a CRL that revokes one serial number.
func revocations(t *testing.T, ca Pair, serial *big.Int) []byte {
	key, err := parseKey(ca.Key)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{Number: big.NewInt(1),
		ThisUpdate: time.Now(), NextUpdate: time.Now().Add(day),
		RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: serial, RevocationTime: time.Now()}}},
		leafOf(t, ca), key)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})
}

// TestCertificateValidation checks that each error gives the reason and identifies the certificate.
func TestCertificateValidation(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	ca, old, other := authority(t, now), authority(t, now), authority(t, now)
	mine := issue(t, ca, nodeID, now, year)
	serial := leafOf(t, mine).SerialNumber
	bundle := append(append([]byte(nil), old.Cert...), ca.Cert...)
	for _, c := range []struct {
		what    string
		shown   Pair
		at      time.Time
		revoked []byte
		want    string // in the error; "" if the certificate is valid
	}{
		{"one that holds", mine, now, nil, ""},
		{"of the older authority", issue(t, old, nodeID, now, year), now, nil, ""},
		{"none", Pair{}, now, nil, "no certificate was presented"},
		{"of another authority", issue(t, other, nodeID, now, year), now, nil, "unknown authority"},
		{"expired", mine, now.Add(2 * year), nil, "it expired at 2031-01-01"},
		{"not yet valid", mine, now.Add(-day), nil, "it is not valid before 2029-12-31"},
		{"revoked by its number", mine, now, []byte("# why\n" + serial.Text(16) + " # db-0\n"), "it is revoked"},
		{"revoked by a list", mine, now, revocations(t, ca, serial), "it is revoked"},
		{"another is revoked", mine, now, []byte("0a:0b\n"), ""},
		{"the same number of another authority", mine, now, revocations(t, old, serial), ""},
	} {
		trust, err := parseTrust(Settings{}, contents{ca: bundle, revoked: c.revoked})
		if err != nil {
			t.Fatalf("%s: %v", c.what, err)
		}

		chain, _ := parseCertificates(c.shown.Cert)
		uris, _, err := verifyChain(trust, chain, c.at)
		who, _ := shard.ReadIdentity(uris)
		if c.want == "" && (err != nil || who != nodeID) || c.want != "" && (!errors.Is(err, ErrCertificate) ||
			!strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, %v", c.what, who, err)
		}
		if c.want != "" && len(chain) > 0 && !strings.Contains(err.Error(), chain[0].SerialNumber.Text(16)) {
			t.Errorf("%s: the certificate is not named: %v", c.what, err)
		}
	}
}

func TestACertificateForHostsHasNoIdentity(t *testing.T) {
	now := time.Now()
	ca := authority(t, now)
	hostOnly, err := Issue(ca, Wanted{Hosts: []string{"a.example", "10.0.0.1"}, Life: year}, now)
	if err != nil {
		t.Fatal(err)
	}
	trust, err := parseTrust(Settings{}, contents{ca: ca.Cert})
	if err != nil {
		t.Fatal(err)
	}

	_, err = parseCredentials(Settings{}, contents{cert: hostOnly.Cert, key: hostOnly.Key}, trust, nodeID)
	serial := leafOf(t, hostOnly).SerialNumber.Text(16)
	if !errors.Is(err, ErrCertificate) || !strings.Contains(err.Error(), "no identity") ||
		!strings.Contains(err.Error(), serial) {
		t.Errorf("got %v, want a rejection of serial %s for having no identity", err, serial)
	}
}

func TestInvalidFiles(t *testing.T) {
	now := time.Now()
	ca, other := authority(t, now), authority(t, now)
	good := issue(t, ca, nodeID, now, year)
	for _, c := range []struct {
		file, text string
		want       string
	}{
		{CAName, "", "expected CA certificates"},
		{CertName, "no PEM", CertName},
		{KeyName, string(other.Key), KeyName},
		{CAName, string(other.Cert), "unknown authority"},
		{RevokedName, "xyz", "hexadecimal"},
		{RevokedName, string(revocations(t, other, big.NewInt(1))), "not signed by a trusted CA"},
	} {
		dir := certDir(t, ca.Cert, good)
		put(t, dir, c.file, []byte(c.text))
		_, err := Start(Settings{Certs: dir}, nodeID, slog.New(slog.DiscardHandler))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s as %.10q: %v", c.file, c.text, err)
		}
	}
	dir := certDir(t, ca.Cert, good)
	for _, who := range []shard.Identity{{Cluster: "d", Role: shard.RoleNode, Name: "db-0"},
		{Cluster: "c", Role: shard.RoleNode, Name: "db-1"}, {Cluster: "c", Role: shard.RoleGateway}} {
		if _, err := Start(Settings{Certs: dir}, who, slog.New(slog.DiscardHandler)); !errors.Is(err, ErrCertificate) {
			t.Errorf("as %v: %v", who, err)
		}
	}
	if _, err := Start(Settings{TLSCA: "x"}, nodeID, nil); !errors.Is(err, ErrFiles) {
		t.Errorf("a CA alone: %v", err)
	}
	if s, err := Start(Settings{}, nodeID, nil); err != nil || s.On() {
		t.Errorf("no settings: %v", err)
	}
}

// connectPair returns both ends of a TLS connection between a node and a gateway.
func connectPair(t *testing.T, server, client Source) (Conn, Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialled, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	a, b := Answer(server, accepted), Call(client, dialled)
	t.Cleanup(func() { a.Close(); b.Close() })
	met := make(chan error, 1)
	go func() {
		who, err := Meet(a)
		if err == nil && who != gatewayID {
			err = errors.New(who.String())
		}
		met <- err
	}()
	if who, err := Meet(b); err != nil || who != nodeID {
		t.Fatal(who, err)
	}
	if err := <-met; err != nil {
		t.Fatal(err)
	}
	return a, b
}

// TestReload checks that new connections use replaced files, that a mismatched key and certificate are ignored in the
// meantime, and that revoking a certificate closes its connection.
func TestReload(t *testing.T) {
	t.Parallel()
	now, log := time.Now(), slog.New(slog.DiscardHandler)
	ca, next := authority(t, now), authority(t, now)
	first := issue(t, ca, gatewayID, now, year)
	nodeDir, gatewayDir := certDir(t, ca.Cert, issue(t, ca, nodeID, now, year)), certDir(t, ca.Cert, first)
	node, err := Start(Settings{Certs: nodeDir}, nodeID, log)
	if err != nil {
		t.Fatal(err)
	}
	gateway, err := Start(Settings{Certs: gatewayDir}, shard.Identity{Cluster: "c", Role: shard.RoleGateway}, log)
	if err != nil {
		t.Fatal(err)
	}
	a, b := connectPair(t, node, gateway)
	go func() { _, _ = a.Write([]byte("x")) }()
	if _, err := io.ReadFull(b, make([]byte, 1)); err != nil { // also receives the session ticket
		t.Fatal(err)
	}
	second := issue(t, next, gatewayID, now, year)
	put(t, gatewayDir, KeyName, second.Key) // does not match the certificate yet
	bundle := append(append([]byte(nil), next.Cert...), ca.Cert...)
	put(t, nodeDir, CAName, bundle)
	put(t, gatewayDir, CAName, bundle)
	both := x509.NewCertPool()
	both.AppendCertsFromPEM(bundle)
	await(t, node, func(c Credentials) bool { return c.trust.Roots.Equal(both) })
	if gateway.Now().Leaf.SerialNumber.Cmp(leafOf(t, first).SerialNumber) != 0 {
		t.Error("half of a new pair counts")
	}
	put(t, gatewayDir, CertName, second.Cert)
	await(t, gateway, func(c Credentials) bool { return c.Leaf.SerialNumber.Cmp(leafOf(t, second).SerialNumber) == 0 })
	c, _ := connectPair(t, node, gateway)
	if c.ConnectionState().PeerCertificates[0].SerialNumber.Cmp(leafOf(t, second).SerialNumber) != 0 {
		t.Error("the new certificate is not shown")
	}
	put(t, nodeDir, RevokedName, []byte(leafOf(t, first).SerialNumber.Text(16)))
	if _, err := a.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a connection stands by a revoked certificate: %v", err)
	}
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the other connection: %v", err)
	}
}

// TestHalfWrittenFilesAreIgnored checks that changed files are loaded only once two polls read the same bytes. A
// partial CA bundle would reject valid peers, and a partial revocation list would accept revoked ones.
func TestHalfWrittenFilesAreIgnored(t *testing.T) {
	now := time.Now()
	ca, next := authority(t, now), authority(t, now)
	dir := certDir(t, ca.Cert, issue(t, ca, nodeID, now, year))
	paths, err := resolvePaths(Settings{Certs: dir})
	if err != nil {
		t.Fatal(err)
	}
	loaded, err := readFiles(paths, nil)
	if err != nil {
		t.Fatal(err)
	}

	previous := loaded
	for i, want := range []error{errUnchanged, errChanging, errChanging, nil, nil} {
		switch i {
		case 1:
			put(t, dir, CAName, next.Cert)
		case 2:
			put(t, dir, CAName, append(append([]byte(nil), next.Cert...), ca.Cert...))
		}

		files, err := readFiles(paths, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := checkSettled(files, loaded, previous); err != want {
			t.Errorf("poll %d: %v, expected %v", i, err, want)
		}
		previous = files
	}
}

// await polls until the credentials satisfy a condition. The files are checked once a second.
func await(t *testing.T, s Source, is func(Credentials) bool) {
	t.Helper()
	for range 3000 {
		if is(s.Now()) {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatal("the files are not reloaded")
}

// TestSessionsAreResumed checks that a peer is still identified when it resumes a session without a certificate.
func TestSessionsAreResumed(t *testing.T) {
	now, log := time.Now(), slog.New(slog.DiscardHandler)
	ca := authority(t, now)
	node, err := Start(Settings{Certs: certDir(t, ca.Cert, issue(t, ca, nodeID, now, year))}, nodeID, log)
	if err != nil {
		t.Fatal(err)
	}
	gateway, err := Start(Settings{Certs: certDir(t, ca.Cert, issue(t, ca, gatewayID, now, year))}, gatewayID, log)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for raw, err := l.Accept(); err == nil; raw, err = l.Accept() {
			c := Answer(node, raw)
			who, err := Meet(c)
			if err != nil {
				who.Name = err.Error()
			}
			_, _ = c.Write([]byte(who.Name + "\n"))
			c.Close()
		}
	}()
	for i := range 3 {
		raw, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		c := Call(gateway, raw)
		if who, err := Meet(c); who != nodeID || err != nil {
			t.Fatal(who, err)
		}
		if text, err := io.ReadAll(c); string(text) != "gw\n" || err != nil {
			t.Errorf("the node knows %q, %v", text, err)
		}
		if s := c.ConnectionState(); s.DidResume != (i > 0) || s.Version != tls.VersionTLS13 {
			t.Errorf("dial %d: resumed %v, version %x", i, s.DidResume, s.Version)
		}
		c.Close()
	}
}

func TestFilesAsWindowsSavesThem(t *testing.T) {
	now := time.Now()
	ca := authority(t, now)
	good := issue(t, ca, nodeID, now, year)
	saved := func(text []byte) []byte { return []byte("\ufeff" + strings.ReplaceAll(string(text), "\n", "\r\n")) }

	bundle := append(saved(authority(t, now).Cert), saved(ca.Cert)...)
	dir := certDir(t, bundle, Pair{Cert: saved(good.Cert), Key: saved(good.Key)})
	put(t, dir, RevokedName, saved([]byte("1f\n")))

	log := slog.New(slog.DiscardHandler)
	if _, err := Start(Settings{Certs: dir}, nodeID, log); err != nil {
		t.Errorf("between processes: %v", err)
	}
	if _, err := Server(filepath.Join(dir, CertName), filepath.Join(dir, KeyName), log); err != nil {
		t.Errorf("HTTPS: %v", err)
	}
}
