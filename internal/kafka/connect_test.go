package kafka

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tandem/gateway/gatewaytest"
	"tandem/wire/certs"
)

func writeFile(t *testing.T, content []byte) string {
	t.Helper()

	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}

	return path
}

// The broker requires TLS, a client certificate and SASL. Each case starts from working settings, and changes one.
func TestTLSAndSASL(t *testing.T) {
	server := httptest.NewTLSServer(nil) // only for its certificate, which is valid for loopback
	server.Close()
	pair := server.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}

	_, good := startBrokers(t, kfake.NumBrokers(1), kfake.EnableSASL(),
		kfake.TLS(&tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert}),
		kfake.Superuser("PLAIN", "ada", "s3cret"), kfake.Superuser("SCRAM-SHA-256", "ada", "s3cret"),
		kfake.Superuser("SCRAM-SHA-512", "ada", "s3cret"))
	good.CA = writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}))
	good.Cert, good.Key = good.CA, writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	good.SASL, good.User = "plain", "ada"
	good.PasswordFile = writeFile(t, []byte("s3cret\r\n"))
	t.Setenv(PasswordVariable, "s3cret")
	usePipes := func(f *Flags) {
		for _, path := range []*string{&f.CA, &f.Cert, &f.Key, &f.PasswordFile} {
			text, err := os.ReadFile(*path)
			if err != nil {
				t.Fatal(err)
			}
			*path = gatewaytest.Pipe(t, string(text))
		}
		*f = KeepPipes(*f)
	}

	for name, c := range map[string]struct {
		change func(*Flags)
		want   string // part of the error; "" for none
	}{
		"plain":             {func(*Flags) {}, ""},
		"scram-sha-256":     {func(f *Flags) { f.SASL = "SCRAM-SHA-256" }, ""},
		"scram-sha-512":     {func(f *Flags) { f.SASL = "scram-sha-512" }, ""},
		"from the variable": {func(f *Flags) { f.PasswordFile = "" }, ""},
		"pipes":             {usePipes, ""},
		"wrong password":    {func(f *Flags) { f.PasswordFile = writeFile(t, []byte("s3cret2")) }, "the password"},
		"empty password":    {func(f *Flags) { f.PasswordFile = writeFile(t, nil) }, "needs a password"},
		"no user":           {func(f *Flags) { f.User = "" }, "needs --kafka-user"},
		"no mechanism":      {func(f *Flags) { f.SASL = "" }, "need --kafka-sasl"},
		"unknown mechanism": {func(f *Flags) { f.SASL = "gssapi" }, "expected plain"},
		"no SASL":           {func(f *Flags) { f.SASL, f.User, f.PasswordFile = "", "", "" }, "--kafka-sasl"},
		"no TLS":            {func(f *Flags) { f.CA, f.Cert, f.Key = "", "", "" }, "--kafka-tls"},
		"unknown CA":        {func(f *Flags) { f.CA = "" }, "--kafka-ca"},
		"no PEM":            {func(f *Flags) { f.CA = f.PasswordFile }, "no PEM certificates"},
		"no certificate":    {func(f *Flags) { f.Cert, f.Key = "", "" }, "--kafka-cert"},
		"no key":            {func(f *Flags) { f.Key = "" }, "together"},
		"version":           {func(f *Flags) { f.MaxVersion = "new" }, "expected a Kafka release"},
		"two addresses":     {func(f *Flags) { f.Brokers = startStub(t, "") + "," + f.Brokers }, ""},
		"URL":               {func(f *Flags) { f.Brokers = "kafka://" + f.Brokers }, "expected host:port"},
		"no brokers":        {func(f *Flags) { f.Brokers = " , " }, "expected host:port"},
	} {
		flags := good
		c.change(&flags)

		client, err := Connect(t.Context(), flags)
		if err == nil {
			client.Close()
		}
		if (err == nil) != (c.want == "") ||
			err != nil && (!strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "s3cret")) {
			t.Errorf("%s: got %v, want %q and no password", name, err, c.want)
		}
	}
}

func TestFailedNegotiationNamesTheFlag(t *testing.T) {
	t.Parallel()
	cluster, flags := startBrokers(t, kfake.NumBrokers(1))
	cluster.ControlKey(int16(kmsg.ApiVersions), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		return &kmsg.ApiVersionsResponse{ErrorCode: kerr.UnsupportedVersion.Code}, nil, true
	})

	if _, err := Connect(t.Context(), flags); err == nil || !strings.Contains(err.Error(), "--kafka-max-version") {
		t.Errorf("got %v, want advice to limit the version", err)
	}
}

func TestRotatedPasswordIsRead(t *testing.T) {
	t.Parallel()
	_, flags := startBrokers(t, kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-256", "ada", "first"))
	flags.SASL, flags.User = "scram-sha-256", "ada"
	flags.PasswordFile = writeFile(t, []byte("first"))
	w, _ := open(t, flags, Topic{Name: "T", Partitions: 1})

	change := []kadm.UpsertSCRAM{{User: "ada", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "second"}}
	if results, err := w.admin.AlterUserSCRAMs(t.Context(), nil, change); err != nil || results.Error() != nil {
		t.Fatal(results, err)
	}
	if err := os.WriteFile(flags.PasswordFile, []byte("second"), 0o600); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := Write(ctx, w, numbered(0, 1, 1)); err != nil { // the first write logs in
		t.Error(err)
	}
}

// newBrokerCertificate returns a new CA's certificate, and a certificate for loopback that it has issued.
func newBrokerCertificate(t *testing.T) ([]byte, *tls.Certificate) {
	t.Helper()

	ca, err := certs.NewAuthority("kafka", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	issued, err := certs.Issue(ca, certs.Wanted{Hosts: []string{"127.0.0.1"}, Life: time.Hour}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(issued.Cert, issued.Key)
	if err != nil {
		t.Fatal(err)
	}

	return ca.Cert, &pair
}

func TestEachConnectionReadsTheCA(t *testing.T) {
	t.Parallel()
	oldCA, oldPair := newBrokerCertificate(t)
	newCA, newPair := newBrokerCertificate(t)

	for name, c := range map[string]struct {
		file []byte
		pair *tls.Certificate
	}{"a new CA": {newCA, newPair}, "a file that is being replaced": {nil, oldPair}} {
		var served atomic.Pointer[tls.Certificate]
		served.Store(oldPair)
		_, flags := startBrokers(t, kfake.NumBrokers(1), kfake.TLS(&tls.Config{
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return served.Load(), nil }}))
		flags.CA = writeFile(t, oldCA)
		client, err := Connect(t.Context(), flags)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()

		if err := os.WriteFile(flags.CA, c.file, 0o600); err != nil {
			t.Fatal(err)
		}
		served.Store(c.pair)

		// A creation has a connection of its own.
		if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "T"); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
