package aggregator

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"tandem/client/httpapi"
	"tandem/gateway/aggregator/fold"
	"tandem/internal/kafka"
	"tandem/internal/proc"
	"tandem/wire/certs"
)

// Settings are an aggregator's flags.
type Settings struct {
	Partition     string   `help:"The shards to keep: those whose number modulo COUNT is INDEX." default:"0/1" placeholder:"INDEX/COUNT"`
	Listen        string   `help:"Address on which gateways read users. It also serves /readyz and /metrics." default:"127.0.0.1:7600"`
	MetricsListen string   `name:"metrics-listen" help:"Additional address that serves only /readyz and /metrics, without TLS." placeholder:"HOST:PORT"`
	Data          string   `help:"Directory for the snapshot file. Ignored with --kafka." placeholder:"DIR"`
	SnapshotEvery int      `name:"snapshot-every" help:"Number of events after which the changed users are saved in a snapshot." default:"100"`
	Cluster       string   `help:"Cluster name." default:"tandem"`
	AllowedHosts  []string `name:"allowed-hosts" help:"Further host names by which clients may address an aggregator without --certs, comma-separated." placeholder:"NAME"`
	Health        bool     `help:"Exit with 0 if the aggregator at --listen is ready, and with 1 otherwise." env:"-"`

	Feed       httpapi.Flags    `embed:""`
	Kafka      kafka.Flags      `embed:""`
	KafkaTopic string           `name:"kafka-topic" help:"Compacted topic for the snapshots; created if missing." default:"Users"`
	TLS        certs.Settings   `embed:""`
	Log        proc.LogSettings `embed:""`
}

// errExposed stops an aggregator that would serve users without TLS although its gateway is protected by a token or
// HTTPS.
var errExposed = errors.New("the feed is protected by a token or HTTPS, but anyone who can connect to this " +
	"aggregator could read its users: set --certs to a gateway's certificate, or --insecure if the network is trusted")

// check validates the settings, and returns the partition.
func check(s Settings) (fold.Partition, error) {
	partition, err := fold.ParsePartition(s.Partition)
	if err != nil {
		return partition, fmt.Errorf("--partition: %w", err)
	}
	if s.Data == "" && s.Kafka.Brokers == "" {
		return partition, errors.New("--data or --kafka is required, to store the snapshots")
	}

	if err := kafka.CheckTopicName(s.KafkaTopic, 0); err != nil && s.Kafka.Brokers != "" {
		return partition, fmt.Errorf("--kafka-topic: %w", err)
	}
	if err := kafka.Check(s.Kafka); err != nil && s.Kafka.Brokers != "" {
		return partition, err
	}

	isEncrypted := strings.Contains(strings.ToLower(s.Feed.Gateway), "https:")
	isProtected := isEncrypted || s.Feed.Token != "" || s.Feed.TokenFile != ""
	if isProtected && certs.IsOff(s.TLS) && !s.TLS.Insecure {
		return partition, errExposed
	}

	return partition, cmp.Or(
		proc.CheckListen("--listen", s.Listen),
		proc.CheckListen("--metrics-listen", s.MetricsListen),
		proc.CheckName("--cluster", s.Cluster),
		proc.Within("--snapshot-every", s.SnapshotEvery, 1, 1_000_000_000),
		certs.Check(s.TLS),
		proc.CheckExposure(s.Listen, !certs.IsOff(s.TLS) || certs.MayListenOpenly(s.TLS), "--certs"))
}
