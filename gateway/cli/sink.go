package cli

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"tandem/gateway/client"
	"tandem/gateway/kafka"
	"tandem/gateway/sink"
)

// exitSinkGap is the exit code of "tandem sink" after a gap in the feed.
const exitSinkGap = 4

// sinkFlags are the flags of "tandem sink".
type sinkFlags struct {
	client.Flags
	Kafka kafka.Flags `embed:""`

	Topic      string `help:"Topic for the events. The sink's position is saved in the topic of the same name plus \".position\"." default:"Events"`
	Partitions int32  `help:"Number of partitions if the topic must be created; 0 for the broker's default." default:"0"`
	Since      string `help:"Where to start if no position is saved: now, oldest, or a token of the feed. The default is a copy of all users, then their changes." placeholder:"START"`
	OnGap      string `name:"on-gap" help:"What to do if the cluster no longer has the next events: fail, or copy the affected shards again." enum:"fail,copy" default:"fail"`
}

// Help returns the details that kong prints for the command.
func (sinkFlags) Help() string {
	return "Publishes each line of the change feed to Kafka, at least once, with the user's id as the key. It creates " +
		"missing topics, resumes where it stopped, and runs until a signal. Run one sink per topic. Exit code: " +
		"0 stopped by a signal, 1 rejected by the gateway or by Kafka, 3 Kafka cannot be reached at the start, " +
		"4 a gap in the feed, 80 invalid flags."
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
	if _, err := client.New(client.Flags{Gateway: flags.Gateway}, 0); err != nil { // checks only the URL
		return err
	}

	return kafka.Check(flags.Kafka)
}

// Run runs "tandem sink".
func (flags sinkFlags) Run(std streams) error {
	gateway, err := client.New(flags.Flags, requestTimeout)
	if err != nil {
		return exitError{exitFailed, err}
	}

	ctx, cancel := cancelOnSignal()
	defer cancel()

	s, err := sink.Open(ctx, sink.Config{Kafka: flags.Kafka, Topic: flags.Topic,
		Partitions: cmp.Or(flags.Partitions, kafka.BrokerDefault), Since: flags.Since, OnGap: flags.OnGap,
		SaveEvery: time.Second, StopGrace: 5 * time.Second, Log: std.log})
	if err == nil {
		defer sink.Close(s)
		err = sink.Run(ctx, s, []client.Client{gateway})
	}

	switch {
	case err == nil || ctx.Err() != nil:
		return nil
	case errors.Is(err, kafka.ErrUnreachable):
		return exitError{ExitUnreachable, err}
	case errors.Is(err, client.ErrGap):
		return exitError{exitSinkGap, fmt.Errorf("%w\nIf the topic was filled from another cluster, such as the "+
			"one before a restore, use a new --topic", gapAdvice(err))}
	}

	return exitError{exitFailed, err}
}
