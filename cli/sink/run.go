package sink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/semaphore"

	terminal "tandem/cli/progress"
	"tandem/client/httpapi"
	"tandem/internal/kafka"
)

// minSession is the min time between the starts of two sessions.
const minSession = time.Second

// Config describes a sink.
type Config struct {
	Gateway httpapi.Client
	Since   string // where the feed starts if no position is saved
	OnGap   string // also applies if the topic has lost records

	Kafka      kafka.Flags
	Topic      string
	Partitions int32         // number of partitions if the topic must be created, or kafka.BrokerDefault
	Retention  time.Duration // retention if the topic must be created; 0 for no limit

	SaveEvery     time.Duration // min time between two saves of the position
	CheckEvery    time.Duration // pause between two checks of the topic's offsets
	StopGrace     time.Duration // how long a stopping sink waits for Kafka
	MetricsListen string        // address for /metrics and /readyz; "" for none
	Log           io.Writer
}

// Run publishes the feed until ctx ends, and then returns nil. Once it has read its position, it retries while the
// gateway or Kafka is unavailable or Kafka refuses the password, and fails if either rejects a request permanently.
// After a gap in the feed, the error matches httpapi.ErrGap. After a loss in the topic, it matches ErrMismatch.
func Run(ctx context.Context, c Config) error {
	m := newMonitor(c.Log)
	if c.MetricsListen != "" {
		server, err := serve(c.MetricsListen, m)
		if err != nil {
			return fmt.Errorf("--metrics-listen: %w", err)
		}
		defer server.Close()
	}

	c.Kafka = kafka.KeepPipes(c.Kafka)
	s := session{Config: c, monitor: m}
	for {
		next := time.After(minSession)

		var err error
		s, err = connect(ctx, s)
		if err == nil {
			s, err = resume(ctx, s)
		}
		if err == nil {
			s.saved, err = publish(ctx, s)
		}
		kafka.Close(s.events)
		kafka.Close(s.positions)

		feedErr, isFeed := errors.AsType[feedError](err)

		switch {
		case ctx.Err() != nil:
			return nil
		case isFeed:
			return feedErr.error
		case errors.Is(err, kafka.ErrLost):
			m.losses.Inc()
			reportKafka(m, err.Error()+"; going back to the saved position")
		// A password cannot change in Kafka and in its file at the same moment.
		case s.hasRead && (kafka.IsTemporary(err) || errors.Is(err, kerr.SaslAuthenticationFailed)):
			reportKafka(m, err.Error()+"; retrying")
		default:
			return err
		}

		select {
		case <-next:
		case <-ctx.Done():
			return nil
		}
	}
}

// session is a connection to both topics. It lasts until Kafka shows a sign of a loss.
type session struct {
	Config
	monitor           monitor
	events, positions kafka.Writer

	hasRead bool     // the position has been read from Kafka, in this session or an earlier one
	saved   position // the last position that Kafka has acknowledged
	start   position // where publishing begins
	isStale bool     // the topic or its consumers may have users that the coming copy would not delete
}

// connect begins a session: it opens the position's topic, and reads the position. If an earlier session knew the
// position, connect saves that again instead, because Kafka may have lost it too. The caller closes the writers.
func connect(ctx context.Context, s session) (_ session, err error) {
	s.events, s.isStale = kafka.Writer{}, false
	s.positions, err = openWriter(ctx, s.Config, kafka.Topic{Name: s.Topic + PositionSuffix, Partitions: 1,
		Compacted: true, Existed: s.hasRead})
	if err != nil {
		return s, err
	}
	s.monitor.writers.Store(&[]kafka.Writer{s.positions})

	if !s.hasRead {
		s.saved, err = readPosition(ctx, s.Config)
		s.hasRead = err == nil
	} else if s.saved.Token != "" {
		err = writePosition(ctx, s, s.saved)
	}

	return s, err
}

// resume opens the topic for the events, once it has checked it against the saved position. After a loss it fails with
// ErrMismatch, or prepares a new copy.
func resume(ctx context.Context, s session) (session, error) {
	loss, err := findLoss(ctx, s, s.saved)
	if err != nil {
		return s, err
	}

	s.start = s.saved
	if loss != "" {
		if s.OnGap != "copy" {
			return s, fmt.Errorf("%s: %w: %s", s.Topic, ErrMismatch, loss)
		}
		fmt.Fprintf(s.Log, "%s: %v: %s; publishing a new copy of all users\n", s.Topic, ErrMismatch, loss)

		// Creating the topic and writing to it can hide the loss from the start after a crash.
		s.saved.Lost = loss
		if err := writePosition(ctx, s, s.saved); err != nil {
			return s, err
		}
		s.start, s.Since = position{}, ""
	}

	topic := kafka.Topic{Name: s.Topic, Partitions: s.Partitions, Retention: s.Retention, Existed: s.start.Token != ""}
	s.events, err = openWriter(ctx, s.Config, topic)
	if err != nil {
		return s, err
	}

	extent, err := kafka.Inspect(ctx, s.events)
	if err != nil {
		return s, err
	}

	s.monitor.writers.Store(&[]kafka.Writer{s.positions, s.events})
	reportKafka(s.monitor, "")

	isChecked := s.start.Tails != nil
	if hasRecords(s.start) && len(extent.Ends) > len(s.start.Tails) {
		fmt.Fprintf(s.Log, "warning: the topic %s has grown from %d to %d partitions, so a user's new records can be "+
			"read before the old ones, which brings back old versions and deleted users; publish to a new --topic, "+
			"and rebuild the consumers from it\n", s.Topic, len(s.start.Tails), len(extent.Ends))
	}
	s.start = adopt(s.start, extent)

	switch isEmpty := !hasRecords(s.start); {
	case loss != "":
		s.isStale = true
	case s.start.Token != "" && !isChecked && isEmpty:
		fmt.Fprintf(s.Log, "resuming from the position in %s, although the topic %s is empty; if it has lost records, "+
			"delete both topics to start over\n", s.positions.Topic, s.Topic)
	case s.start.Token != "":
		fmt.Fprintf(s.Log, "resuming from the position in %s\n", s.positions.Topic)
	case isEmpty:
	case s.Since == "":
		s.isStale = true
		fmt.Fprintf(s.Log, "the topic %s has records but no saved position; resetting every shard before the copy\n",
			s.Topic)
	default:
		fmt.Fprintf(s.Log, "the topic %s has records but no saved position; events before --since may be missing\n",
			s.Topic)
	}

	return s, nil
}

func openWriter(ctx context.Context, c Config, topic kafka.Topic) (kafka.Writer, error) {
	w, err := kafka.OpenWriter(ctx, c.Kafka, topic, func(warning string) { fmt.Fprintln(c.Log, warning) })
	if w.Created {
		fmt.Fprintf(c.Log, "created the topic %s (replicas: %d)\n", w.Topic, w.Replicas)
	}

	return w, err
}

// The limits of what is read ahead while the sink waits for Kafka.
const (
	maxQueuedBatches = 4096
	maxQueuedBytes   = 8 << 20
)

// feedError is the error with which the feed has ended. Unlike Kafka's errors, it is never retried.
type feedError struct{ error }

// delivery is a batch of the feed, or its final error. Its receiver must release its weight.
type delivery struct {
	httpapi.Batch
	err    error
	weight int64
}

// readAhead sends the feed to queue, until ctx ends or the feed fails. The batches that arrive during one write to
// Kafka are written together, so Kafka's latency does not limit the throughput.
func readAhead(ctx context.Context, s session, queue chan<- delivery, room *semaphore.Weighted) {
	query := httpapi.FeedQuery{Since: cmp.Or(s.start.Token, s.Since), Follow: true, OnGap: s.OnGap}

	for batch, err := range httpapi.Follow(ctx, []httpapi.Client{s.Gateway}, query) {
		if batch.Notice != "" {
			fmt.Fprintln(s.Log, terminal.Printable(batch.Notice))
		}
		if batch.First {
			fmt.Fprintf(s.Log, "publishing the feed to %s (partitions: %d)\n", s.Topic, s.events.Partitions)
			fmt.Fprint(s.Log, httpapi.LeftOut(s.Gateway, batch.Private))
		}
		if err == nil {
			reportFeed(s.monitor, batch)
		}

		d := delivery{Batch: batch, err: err}
		for _, line := range batch.Lines {
			d.weight = min(d.weight+int64(len(line.Raw)), maxQueuedBytes)
		}
		if ctx.Err() != nil || room.Acquire(ctx, d.weight) != nil {
			return
		}

		select {
		case queue <- d:
		case <-ctx.Done():
			return
		}
	}
}
