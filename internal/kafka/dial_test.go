package kafka

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tandem/gateway/gatewaytest/ports"
)

// startStub returns the address of a server that sends a greeting, and then nothing.
func startStub(t *testing.T, greeting string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })

	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _ = io.WriteString(conn, greeting)
			defer conn.Close()
		}
	}()

	return listener.Addr().String()
}

// listBrokers makes the metadata list only the last brokers, at the given addresses, until a topic is created.
func listBrokers(cluster *kfake.Cluster, addresses ...string) {
	controller := int32(len(cluster.ListenAddrs()) - 1)
	created := false // kfake calls one control function at a time
	cluster.ControlKey(kmsg.CreateTopics.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		created = created || !request.(*kmsg.CreateTopicsRequest).ValidateOnly
		return nil, nil, false
	})
	cluster.ControlKey(kmsg.Metadata.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		response := request.ResponseKind().(*kmsg.MetadataResponse)
		response.ControllerID = controller
		for i, address := range addresses {
			response.Brokers = append(response.Brokers, kmsg.MetadataResponseBroker{Host: "127.0.0.1",
				NodeID: controller - int32(len(addresses)-1-i), Port: int32(netip.MustParseAddrPort(address).Port())})
		}
		for _, topic := range request.(*kmsg.MetadataRequest).Topics {
			response.Topics = append(response.Topics,
				kmsg.MetadataResponseTopic{Topic: topic.Topic, ErrorCode: kerr.UnknownTopicOrPartition.Code})
		}
		return response, nil, !created
	})
}

// dialled is a hook that reports the address or error of each of a client's connections.
type dialled chan string

func (d dialled) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	if err != nil {
		d <- err.Error()
		return
	}
	d <- conn.RemoteAddr().String()
}

func TestNoRequestWaitsForAFrozenAddress(t *testing.T) {
	t.Parallel()
	_, flags := startBrokers(t, kfake.NumBrokers(1))
	live, used := flags.Brokers, make(dialled, 100)
	flags.Brokers = startStub(t, "") + "," + ports.Reserve(t) + "," + live

	client, err := Connect(t.Context(), flags, kgo.WithHooks(used))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	for range 6 { // a client returns to its seeds in turn
		if _, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client); err != nil {
			t.Fatal(err)
		}
		for len(used) > 0 {
			if address := <-used; address != live {
				t.Fatalf("got %s, want only connections to %s", address, live)
			}
		}
	}
}

// Otherwise a frozen address would hide that another broker rejects the certificate or the password.
func TestUnansweredHandshakeIsSilence(t *testing.T) {
	t.Parallel()
	options := []kgo.Opt{kgo.DialTLSConfig(&tls.Config{}), kgo.DialTimeout(200 * time.Millisecond)}

	if err := ping(t.Context(), startStub(t, ""), options); !isSilence(err) {
		t.Errorf("%v does not count as silence", err)
	}
}

func TestWrongAdvertisedListenerIsNamed(t *testing.T) {
	t.Parallel()
	cluster, flags := startBrokers(t, kfake.NumBrokers(1))
	wrong := ports.Reserve(t)
	listBrokers(cluster, wrong)

	_, err := OpenWriter(t.Context(), flags, Topic{Name: "T", Partitions: 1}, func(string) {})
	if !errors.Is(err, ErrUnreachable) || !strings.HasPrefix(err.Error(), "unable to dial") ||
		!strings.Contains(err.Error(), wrong+", an address from its advertised.listeners") {
		t.Errorf("got %v, want %s and its setting, before any work on the topic", err, wrong)
	}
}

// Unlike kfake, Kafka responds to plaintext with a TLS alert. The dead addresses must not hide that.
func TestPlaintextToTLSNamesTheFlag(t *testing.T) {
	t.Parallel()
	brokers := ports.Reserve(t) + "," + startStub(t, "\x15\x03\x03\x00\x02\x02\x50") + "," + ports.Reserve(t)

	if _, err := Connect(t.Context(), Flags{Brokers: brokers}); err == nil || !strings.Contains(err.Error(), "use --kafka-tls") {
		t.Errorf("got %v, want advice to use TLS", err)
	}
}

func TestPlainPasswordStaysOnThisMachine(t *testing.T) {
	const local, other = "127.0.0.1:9092,localhost,[::1]", "localhost,broker.invalid"
	for _, c := range []struct {
		flags   Flags
		refused bool
	}{
		{Flags{Brokers: other, SASL: "plain"}, true},
		{Flags{Brokers: other, SASL: "PLAIN"}, true},
		{Flags{Brokers: local, SASL: "plain"}, false},
		{Flags{Brokers: other, SASL: "scram-sha-256"}, false},
		{Flags{Brokers: other, SASL: "plain", TLS: true}, false},
		{Flags{Brokers: other, SASL: "plain", CA: "ca.crt"}, false},
		{Flags{Brokers: other, SASL: "plain", Insecure: true}, false},
	} {
		c.flags.User = "ada"
		if err := Check(c.flags); errors.Is(err, errCleartext) != c.refused {
			t.Errorf("%+v: got %v", c.flags, err)
		}
	}

	// A broker can advertise an address that --kafka does not have. This one would reach no other machine.
	options := dialOptions(Flags{SASL: "plain"}, []string{ports.Reserve(t)}, nil, nil)
	advertised := strings.Replace(ports.Reserve(t), "127.0.0.1", "0.0.0.0", 1)
	if err := ping(t.Context(), advertised, options); !errors.Is(err, errCleartext) {
		t.Errorf("%s: got %v, want a refusal", advertised, err)
	}
}
