package cli

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"tandem/cli/internal/command"
	"tandem/cli/sink"
	"tandem/client/httpapi"
	"tandem/internal/kafka"
	"tandem/internal/proc"
)

// exitSinkGap is the exit code of "tandem sink" after a gap in the feed or in the topic.
const exitSinkGap = 4

const tableAdvice = "A new copy does not remove deleted users from a table by key; see docs/feed.md#consuming"

// sinkFlags are the flags of "tandem sink".
type sinkFlags struct {
	httpapi.Flags
	Kafka    kafka.Flags `embed:""`
	Insecure bool        `help:"Allow --kafka-sasl plain to send its password to another machine without TLS."`

	Topic      string `help:"Topic for the events." default:"Events"`
	Partitions int32  `help:"Partitions of a created topic; 0 for the broker's default." default:"0"`
	Since      string `help:"Where to start if no position is saved: now, oldest, or a token of the feed. The default is a copy of all users, then their changes." placeholder:"START"`
	OnGap      string `name:"on-gap" help:"What to do at a gap or after lost records: fail, or copy the affected shards again." enum:"fail,copy" default:"fail"`
	Private    bool   `help:"Include the private attributes. The token needs the permission private." env:"-"`

	Retention string `name:"kafka-retention" help:"Retention of a created topic: a duration, such as 168h, or forever." default:"forever"`

	// A gateway's TANDEM_METRICS_LISTEN must not make a sink in the same environment compete for its port.
	MetricsListen string `name:"metrics-listen" help:"Address that serves /readyz and /metrics, without TLS." placeholder:"HOST:PORT" env:"TANDEM_SINK_METRICS_LISTEN"`
}

// Help returns the details that kong prints for the command.
func (sinkFlags) Help() string {
	return "Publishes each line of the change feed to Kafka, at least once, with the user's id as the key. It creates " +
		"missing topics, resumes where it stopped, and runs until a signal. Run one sink per topic. " +
		`An erasure is published as a delete with "erased":true, but Kafka keeps the user's earlier records until the ` +
		"topic's retention ends, by default forever. Exit code: " +
		"0 stopped by a signal, 1 rejected by the gateway or by Kafka, 3 Kafka cannot be reached at the start, " +
		"4 a gap in the feed or a loss in the topic, 80 invalid flags."
}

// Validate is called by kong.
func (flags sinkFlags) Validate() error {
	switch {
	case flags.Kafka.Brokers == "":
		return errors.New("--kafka is required, such as --kafka broker-1:9092,broker-2:9092")
	case flags.Partitions < 0:
		return fmt.Errorf("--partitions: expected 0 or more, found %d", flags.Partitions)
	}

	if err := kafka.CheckTopicName(flags.Topic, len(sink.PositionSuffix)); err != nil {
		return fmt.Errorf("--topic: %w", err)
	}
	if _, err := httpapi.New(httpapi.Flags{Gateway: flags.Gateway}, 0); err != nil { // checks only the URL
		return err
	}

	_, err := parseTopicRetention(flags.Retention)

	return cmp.Or(err, proc.CheckListen("--metrics-listen", flags.MetricsListen), kafka.Check(kafkaFlagsOf(flags)))
}

// kafkaFlagsOf returns the flags for connecting to Kafka, which include the command's --insecure.
func kafkaFlagsOf(flags sinkFlags) kafka.Flags {
	connection := flags.Kafka
	connection.Insecure = flags.Insecure

	return connection
}

// parseTopicRetention parses --kafka-retention. It returns 0 for no limit.
func parseTopicRetention(text string) (time.Duration, error) {
	retention, err := time.ParseDuration(text)
	if text != "forever" && (err != nil || retention < time.Second) {
		return 0, fmt.Errorf("--kafka-retention: expected forever, or a duration of at least 1s such as 168h, found %q",
			text)
	}

	return retention, nil
}

// Run runs "tandem sink".
func (flags sinkFlags) Run(std command.Streams) error {
	gateway, err := httpapi.New(flags.Flags, command.RequestTimeout)
	if err != nil {
		return err
	}
	if flags.Private {
		gateway = httpapi.WithPrivate(gateway)
	}

	ctx, cancel := command.UntilStopped(&std.Out.To, &std.Log)

	// A slow status must not delay the feed, least of all when the nodes keep no events.
	var warner sync.WaitGroup
	warner.Go(func() {
		warnWithoutRetention(httpapi.WithContext(ctx, gateway), std.Log, "an outage of the sink or of Kafka of over "+
			"10 s can lose events, including deletes; start the nodes with --event-retention")
	})
	defer warner.Wait()
	defer cancel()

	retention, _ := parseTopicRetention(flags.Retention) // Validate has checked it
	err = sink.Run(ctx, sink.Config{Gateway: gateway, Since: flags.Since, OnGap: flags.OnGap, Kafka: kafkaFlagsOf(flags),
		Topic: flags.Topic, Partitions: cmp.Or(flags.Partitions, kafka.BrokerDefault), Retention: retention,
		SaveEvery: time.Second, CheckEvery: 5 * time.Second, StopGrace: 5 * time.Second,
		MetricsListen: flags.MetricsListen, Log: std.Log})

	switch {
	case err == nil:
		return nil
	case errors.Is(err, sink.ErrMismatch):
		return command.Exit(exitSinkGap, fmt.Errorf("%w\nUse --on-gap copy to publish a new copy of all users, or delete "+
			"the topics %s and %[2]s%s to start over\n%s", err, flags.Topic, sink.PositionSuffix, tableAdvice))
	case errors.Is(err, kafka.ErrUnreachable):
		return command.Exit(ExitUnreachable, err)
	case errors.Is(err, httpapi.ErrGap):
		return command.Exit(exitSinkGap, fmt.Errorf("%w\nIf the topic was filled from another cluster, such as the "+
			"one before a restore, use a new --topic\n%s", gapAdvice(err), tableAdvice))
	}

	return err
}
