package kafka

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"tandem/internal/host"
	"tandem/internal/textfile"
)

// Flags specify how to reach a Kafka cluster, and how to create and write topics. A zero value selects the default.
type Flags struct {
	Brokers      string `name:"kafka" help:"Kafka brokers to connect to first, as host:port,host:port,…" placeholder:"BROKERS"`
	TLS          bool   `name:"kafka-tls" help:"Connect to Kafka with TLS. Implied by --kafka-ca and --kafka-cert."`
	CA           string `name:"kafka-ca" help:"PEM file with the CA certificates to trust for Kafka. The default is the system's CAs." placeholder:"FILE"`
	Cert         string `name:"kafka-cert" help:"PEM file with a client certificate for Kafka." placeholder:"FILE"`
	Key          string `name:"kafka-key" help:"PEM file with the private key of --kafka-cert." placeholder:"FILE"`
	SASL         string `name:"kafka-sasl" help:"SASL mechanism: plain, scram-sha-256 or scram-sha-512." placeholder:"MECHANISM"`
	User         string `name:"kafka-user" help:"SASL user name." placeholder:"NAME"`
	PasswordFile string `name:"kafka-password-file" help:"File that contains the SASL password. Without it, the password is read from TANDEM_KAFKA_PASSWORD." placeholder:"FILE"`
	MaxVersion   string `name:"kafka-max-version" help:"Use no requests newer than this Kafka release, such as 2.3. Only for brokers that fail to negotiate versions." placeholder:"RELEASE"`

	Compression   string        `name:"kafka-compression" help:"Compression of the records: snappy, gzip, lz4, zstd or none." default:"snappy"`
	Replicas      int16         `name:"kafka-replicas" help:"Replication factor of created topics; 0 for 3, or for one per broker if there are fewer." default:"0"`
	MinInSync     int16         `name:"kafka-min-insync-replicas" help:"min.insync.replicas of created topics; 0 for 2, or for 1 with fewer than three replicas." default:"0"`
	CompactionLag time.Duration `name:"kafka-compaction-lag" help:"max.compaction.lag.ms of created compacted topics." default:"24h"`

	// Insecure allows a password to travel in the clear. Each command sets it from its own --insecure.
	Insecure bool `kong:"-"`

	pipes textfile.Pipes
}

// KeepPipes returns flags that serve for any number of connections, even if a password, key or CA comes from a pipe.
func KeepPipes(flags Flags) Flags {
	flags.pipes = textfile.ReadPipes(flags.CA, flags.Cert, flags.Key, flags.PasswordFile)

	return flags
}

// PasswordVariable is the environment variable with the SASL password. There is no flag for the password, because
// other local users can see command lines.
const PasswordVariable = "TANDEM_KAFKA_PASSWORD"

// requestTimeout limits each step that waits for a broker, except producing.
const requestTimeout = 30 * time.Second

// ErrUnreachable marks a failure to reach any broker, which a later attempt may overcome.
var ErrUnreachable = errors.New("cannot reach Kafka")

// mechanisms maps each value of --kafka-sasl to the constructor of its SASL mechanism.
var mechanisms = map[string]func(user, password string) sasl.Mechanism{
	"plain":         func(u, p string) sasl.Mechanism { return plain.Auth{User: u, Pass: p}.AsMechanism() },
	"scram-sha-256": func(u, p string) sasl.Mechanism { return scram.Auth{User: u, Pass: p}.AsSha256Mechanism() },
	"scram-sha-512": func(u, p string) sasl.Mechanism { return scram.Auth{User: u, Pass: p}.AsSha512Mechanism() },
}

// codecs maps each value of --kafka-compression to its codec.
var codecs = map[string]kgo.CompressionCodec{
	"": kgo.SnappyCompression(), "snappy": kgo.SnappyCompression(), "gzip": kgo.GzipCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(), "none": kgo.NoCompression(),
}

// Check validates the flags, without reading the files that they name.
func Check(flags Flags) error {
	brokers := strings.Fields(strings.ReplaceAll(flags.Brokers, ",", " "))
	valid := len(brokers) > 0 && !strings.Contains(flags.Brokers, "/")
	for _, address := range brokers {
		if _, text, err := net.SplitHostPort(address); err == nil { // without a port, the client uses 9092
			port, err := strconv.ParseUint(text, 10, 16)
			valid = valid && err == nil && port > 0
		}
	}

	_, isCodec := codecs[strings.ToLower(flags.Compression)]

	switch {
	case !valid:
		return fmt.Errorf("--kafka: expected host:port,host:port,…, found %q", flags.Brokers)
	case flags.MaxVersion != "" && kversion.FromString(flags.MaxVersion) == nil:
		return fmt.Errorf("--kafka-max-version: expected a Kafka release, such as 2.3, found %q", flags.MaxVersion)
	case (flags.Cert == "") != (flags.Key == ""):
		return errors.New("--kafka-cert and --kafka-key must be given together")
	case flags.SASL == "" && (flags.User != "" || flags.PasswordFile != ""):
		return errors.New("--kafka-user and --kafka-password-file need --kafka-sasl")
	case flags.SASL != "" && mechanisms[strings.ToLower(flags.SASL)] == nil:
		return fmt.Errorf("--kafka-sasl: expected plain, scram-sha-256 or scram-sha-512, found %q", flags.SASL)
	case flags.SASL != "" && flags.User == "":
		return errors.New("--kafka-sasl needs --kafka-user")
	case !isCodec:
		return fmt.Errorf("--kafka-compression: expected snappy, gzip, lz4, zstd or none, found %q", flags.Compression)
	case flags.Replicas < 0:
		return fmt.Errorf("--kafka-replicas: expected 0 or more, found %d", flags.Replicas)
	case flags.MinInSync < 0 || flags.MinInSync > cmp.Or(flags.Replicas, maxReplicas):
		return fmt.Errorf("--kafka-min-insync-replicas: expected 0 to the number of replicas, %d, found %d",
			cmp.Or(flags.Replicas, maxReplicas), flags.MinInSync)
	case flags.CompactionLag != 0 && flags.CompactionLag < time.Second:
		return fmt.Errorf("--kafka-compaction-lag: expected at least 1s, found %v", flags.CompactionLag)
	}

	for _, address := range withPorts(brokers) {
		if err := checkCleartext(flags, address); err != nil {
			return err
		}
	}

	return nil
}

var errCleartext = errors.New("--kafka-sasl plain would send the password in the clear")

// checkCleartext fails if a login at host:port would show the password to the network, without the user's consent.
func checkCleartext(flags Flags, address string) error {
	name, _, _ := net.SplitHostPort(address)
	if !strings.EqualFold(flags.SASL, "plain") || hasTLS(flags) || flags.Insecure || host.IsLoopback(name) {
		return nil
	}

	return fmt.Errorf("%w to %s; use --kafka-tls, or pass --insecure if the network is trusted", errCleartext, address)
}

func hasTLS(flags Flags) bool { return flags.TLS || flags.CA != "" || flags.Cert != "" }

// Connect returns a client that has reached a broker. The caller closes it.
func Connect(ctx context.Context, flags Flags, options ...kgo.Opt) (*kgo.Client, error) {
	if err := Check(flags); err != nil {
		return nil, err
	}

	tlsConfig, err := loadTLS(flags)
	if err != nil {
		return nil, err
	}

	var login []sasl.Mechanism
	if flags.SASL != "" {
		password, err := loadPassword(flags)
		if err != nil {
			return nil, err
		}
		login = append(login, rereading{mechanisms[strings.ToLower(flags.SASL)](flags.User, password), flags})
	}

	brokers := strings.Fields(strings.ReplaceAll(flags.Brokers, ",", " "))

	// Lower MetadataMinAge from its default of 5 s, because the client may wait that long before it looks up a
	// partition's new leader.
	common := []kgo.Opt{kgo.SeedBrokers(brokers...), kgo.ClientID("tandem"), kgo.DialTLSConfig(tlsConfig),
		kgo.SASL(login...), kgo.MetadataMinAge(250 * time.Millisecond), kgo.DisableClientMetrics()}
	if flags.MaxVersion != "" {
		versions := kversion.FromString(flags.MaxVersion)

		// librdkafka's mock cluster garbles newer responses that list several partitions. It needs a limit of 2.3,
		// which means ApiVersions 2. Higher limits keep those responses, because CheckCurrent needs their epochs.
		listOffsets := kmsg.ListOffsets.Int16()
		negotiation, _ := versions.LookupMaxKeyVersion(kmsg.ApiVersions.Int16())
		if newest, _ := versions.LookupMaxKeyVersion(listOffsets); newest > 3 && negotiation <= 2 {
			versions.SetMaxKeyVersion(listOffsets, 3)
		}
		common = append(common, kgo.MaxVersions(versions))
	}

	if err := kgo.ValidateOpts(common...); err != nil {
		return nil, fmt.Errorf("--kafka %s: %w", flags.Brokers, err)
	}
	dialing := dialOptions(flags, withPorts(brokers), tlsConfig, common)
	client, err := kgo.NewClient(slices.Concat(common, dialing, options)...)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := client.Ping(ctx); err != nil {
		client.Close()
		return nil, explainConnect(flags, err)
	}

	return client, nil
}

// IsTemporary reports whether an error of this package may end by itself, as when a broker restarts.
func IsTemporary(err error) bool {
	_, isNetwork := errors.AsType[net.Error](err) // includes a context's deadline
	_, closedEarly := errors.AsType[*kgo.ErrFirstReadEOF](err)

	return isNetwork || closedEarly || errors.Is(err, ErrUnreachable) || errors.Is(err, io.EOF) ||
		kerr.IsRetriable(err) || kgo.IsRetryableBrokerErr(err)
}

// isUnanswered reports whether a request got no response, as after a timeout or a closed connection.
func isUnanswered(err error) bool {
	_, isResponse := errors.AsType[*kerr.Error](err)

	return IsTemporary(err) && !isResponse
}

// markUnreachable adds ErrUnreachable to the error of a request that Kafka has neither served nor rejected in time. It
// is not for the errors of Connect: a missing file and a refused certificate also count as temporary.
func markUnreachable(err error) error {
	if !IsTemporary(err) || IsUnknownTopic(err) || errors.Is(err, ErrUnreachable) {
		return err
	}

	return fmt.Errorf("%w: %w", ErrUnreachable, err)
}

// loadTLS returns the TLS configuration that the flags specify, or nil if TLS is off.
func loadTLS(flags Flags) (*tls.Config, error) {
	if !hasTLS(flags) {
		return nil, nil
	}

	roots, err := loadRoots(flags)
	if err != nil {
		return nil, err
	}

	config := &tls.Config{RootCAs: roots}
	if flags.Cert != "" {
		// The files are read for each connection, so that a renewed certificate needs no restart.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			pair, err := loadPair(flags)
			return &pair, err
		}
		if _, err := loadPair(flags); err != nil {
			return nil, fmt.Errorf("--kafka-cert and --kafka-key: %w", err)
		}
	}

	return config, nil
}

// loadRoots returns the CAs of --kafka-ca, or nil for those of the system.
func loadRoots(flags Flags) (*x509.CertPool, error) {
	if flags.CA == "" {
		return nil, nil
	}

	text, err := textfile.Read(flags.CA, flags.pipes)
	if err != nil {
		return nil, fmt.Errorf("--kafka-ca: %w", err)
	}

	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("--kafka-ca: %s contains no PEM certificates", flags.CA)
	}

	return roots, nil
}

// loadPair returns the client's certificate with its key.
func loadPair(flags Flags) (tls.Certificate, error) {
	cert, certErr := textfile.Read(flags.Cert, flags.pipes)
	key, keyErr := textfile.Read(flags.Key, flags.pipes)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}

	return tls.X509KeyPair(cert, key)
}

// loadPassword returns the password for SASL. Its errors never quote it.
func loadPassword(flags Flags) (string, error) {
	password := os.Getenv(PasswordVariable)
	if flags.PasswordFile != "" {
		text, err := textfile.Read(flags.PasswordFile, flags.pipes)
		if err != nil {
			return "", fmt.Errorf("--kafka-password-file: %w", err)
		}
		password = strings.TrimRight(string(text), "\r\n")
	}

	if password == "" {
		return "", errors.New("--kafka-sasl needs a password, in --kafka-password-file or " + PasswordVariable)
	}

	return password, nil
}

// rereading is a SASL mechanism that reads the password for each login, so that a new one needs no restart.
type rereading struct {
	sasl.Mechanism // has the first password, which serves while the file cannot be read
	flags          Flags
}

// Authenticate implements sasl.Mechanism.
func (r rereading) Authenticate(ctx context.Context, broker string) (sasl.Session, []byte, error) {
	if password, err := loadPassword(r.flags); err == nil {
		return mechanisms[strings.ToLower(r.flags.SASL)](r.flags.User, password).Authenticate(ctx, broker)
	}

	return r.Mechanism.Authenticate(ctx, broker)
}

// namePermission adds the permission that a request needs to Kafka's refusal. It leaves other errors as they are.
func namePermission(err error, permission string) error {
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return fmt.Errorf("this needs the permission %s on the topic: %w", permission, err)
	}

	return err
}

// certificateAlert matches the alerts with which a server refuses a client's certificate. crypto/tls hides their type.
var certificateAlert = regexp.MustCompile(`remote error: tls: .*(certificate|handshake failure)`)

// explainConnect wraps a connection error with a hint at the flag that probably corrects it.
func explainConnect(flags Flags, err error) error {
	_, unknownCA := errors.AsType[x509.UnknownAuthorityError](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, rejected := errors.AsType[*kerr.Error](err)
	_, closedEarly := errors.AsType[*kgo.ErrFirstReadEOF](err)
	wasCut := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)

	// franz-go has no error type for a failed version negotiation, but its message always names the ApiVersions
	// request.
	tooNew := errors.Is(err, kerr.UnsupportedVersion) || strings.Contains(err.Error(), "ApiVersions")

	switch {
	case strings.Contains(err.Error(), "speaking to a tls endpoint"):
		return fmt.Errorf("%w at %s: the broker expects TLS; use --kafka-tls", ErrUnreachable, flags.Brokers)
	case certificateAlert.MatchString(err.Error()):
		return fmt.Errorf("connect to Kafka at %s: %w; check that --kafka-cert is given, has not expired, and is from "+
			"a CA that the broker trusts", flags.Brokers, err)
	case tooNew:
		return fmt.Errorf("negotiate protocol versions with Kafka at %s: %w; if the broker is old, give its "+
			"release with --kafka-max-version, such as 2.3", flags.Brokers, err)
	case unknownCA:
		return fmt.Errorf("connect to Kafka at %s: %w; give its CA's certificate with --kafka-ca", flags.Brokers, err)
	case untrusted:
		return fmt.Errorf("connect to Kafka at %s: %w", flags.Brokers, err)
	case rejected:
		return fmt.Errorf("log in to Kafka at %s as %s: %w; check --kafka-sasl, --kafka-user and the password",
			flags.Brokers, cmp.Or(flags.User, "nobody"), err)
	case closedEarly || wasCut:
		return fmt.Errorf("%w at %s: %w; if the broker is up, check --kafka-tls, --kafka-cert, --kafka-sasl and the "+
			"password", ErrUnreachable, flags.Brokers, err)
	}

	return fmt.Errorf("%w at %s: %w", ErrUnreachable, flags.Brokers, err)
}
