package kafka

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// anySeed stands for whichever address of --kafka responds. Given the addresses themselves, every client would keep
// returning to a frozen one, and wait 10 s each time.
const anySeed = "seed.invalid:9092"

const (
	dialTimeout = 10 * time.Second       // as in franz-go
	headStart   = 100 * time.Millisecond // of each address over the next, so that usually only one is tried
)

// dialOptions returns the options with which a client finds its brokers. direct are those for probing one address.
//
// Each connection reads the CAs, so that a new one needs no restart. Those of first serve while the file is invalid.
func dialOptions(flags Flags, seeds []string, first *tls.Config, direct []kgo.Opt) []kgo.Opt {
	tcp := &net.Dialer{Timeout: dialTimeout}

	dialAny := func(ctx context.Context, network, address string) (net.Conn, error) {
		dial, config := tcp.DialContext, first.Clone()
		if config != nil {
			roots, _ := loadRoots(flags)
			config.RootCAs = cmp.Or(roots, first.RootCAs)
			dial = (&tls.Dialer{NetDialer: tcp, Config: config}).DialContext
		}

		if address == anySeed {
			address = seeds[0]
			if len(seeds) > 1 {
				probing := append(slices.Clone(direct), kgo.DialTLSConfig(config))
				address, _ = findResponsive(ctx, seeds, probing) // the client meets the same error, and classifies it
			}
		}

		if err := checkCleartext(flags, address); err != nil { // a local broker can advertise other machines
			return nil, err
		}

		conn, err := dial(ctx, network, address)
		if isSilence(err) && !slices.Contains(seeds, address) {
			err = fmt.Errorf("%w at %s, an address from its advertised.listeners: %w", ErrUnreachable, address, err)
		}
		return conn, err
	}

	return []kgo.Opt{kgo.SeedBrokers(anySeed), kgo.DialTLSConfig(nil), kgo.Dialer(dialAny)}
}

// withPorts returns addresses with Kafka's default port where they have none.
func withPorts(addresses []string) (complete []string) {
	for _, address := range addresses {
		if _, _, err := net.SplitHostPort(address); err != nil {
			address = net.JoinHostPort(strings.Trim(address, "[]"), "9092")
		}
		complete = append(complete, address)
	}

	return complete
}

// findResponsive returns the first address at which a broker serves a request. If there is none, it returns one with
// its error, preferring a rejection to silence.
func findResponsive(ctx context.Context, addresses []string, options []kgo.Opt) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	type outcome struct {
		address string
		err     error
		silent  bool
	}
	outcomes := make(chan outcome, len(addresses))
	for i, address := range addresses {
		go func() {
			select {
			case <-time.After(time.Duration(i) * headStart):
				err := ping(ctx, address, options)
				outcomes <- outcome{address, err, isSilence(err)}
			case <-ctx.Done():
				outcomes <- outcome{address, ctx.Err(), true}
			}
		}()
	}

	best := <-outcomes
	for left := len(addresses) - 1; left > 0 && best.err != nil; left-- {
		if next := <-outcomes; !next.silent {
			best = next
		}
	}

	return best.address, best.err
}

func ping(ctx context.Context, address string, options []kgo.Opt) error {
	client, err := kgo.NewClient(append(slices.Clone(options), kgo.SeedBrokers(address), kgo.WithContext(ctx))...)
	if err != nil {
		return err
	}
	defer client.Close()

	return client.Ping(ctx)
}

// isSilence reports whether an error means that nothing responds at an address.
func isSilence(err error) bool {
	failed, isNetwork := errors.AsType[*net.OpError](err)
	if !isNetwork {
		return errors.Is(err, context.DeadlineExceeded) // as in a TLS handshake
	}

	return failed.Op == "dial" || failed.Timeout()
}

// checkAdvertised fails if nothing responds at any address that the brokers give for themselves, or if the password
// may not go there. It leaves other failures to the requests that follow, which retry.
func checkAdvertised(ctx context.Context, client *kgo.Client) error {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{} // nil would mean all
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil || len(response.Brokers) == 0 {
		return nil
	}

	var addresses []string
	for _, broker := range response.Brokers {
		addresses = append(addresses, net.JoinHostPort(broker.Host, fmt.Sprint(broker.Port)))
	}
	_, err = findResponsive(ctx, addresses, client.Opts())
	if errors.Is(err, ErrUnreachable) || errors.Is(err, errCleartext) {
		return err
	}

	return nil
}
