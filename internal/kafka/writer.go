package kafka

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Writer is a connection for writing to one topic.
type Writer struct {
	Topic      string
	Partitions int32 // for an existing topic, this may differ from the number that OpenWriter was given
	Replicas   int
	Created    bool // the topic did not exist before OpenWriter

	flags    Flags
	warn     func(string)
	client   *kgo.Client // for everything but producing
	admin    *kadm.Client
	producer *atomic.Pointer[producer]
	watch    watch
}

// OpenWriter connects to Kafka, and creates a topic if it is missing. It rejects a topic that should be compacted but
// lets records expire, and warns about other settings that are unsafe or cannot be read. The caller calls Close.
func OpenWriter(ctx context.Context, flags Flags, topic Topic, warn func(string)) (Writer, error) {
	// A request that is still retrying at its deadline does not return the broker's error. So it gives up early, and
	// the callers repeat it.
	client, err := Connect(ctx, flags, kgo.RetryTimeout(time.Second))
	if err != nil {
		return Writer{}, err
	}

	w := Writer{Topic: topic.Name, flags: flags, warn: warn, client: client, admin: kadm.NewClient(client),
		producer: &atomic.Pointer[producer]{}, watch: newWatch()}
	w, err = prepareTopic(ctx, w, topic)
	if err != nil {
		client.Close()
		return Writer{}, markUnreachable(err)
	}

	return w, nil
}

// prepareTopic creates and checks a topic, and adds what it finds to w.
func prepareTopic(ctx context.Context, w Writer, topic Topic) (Writer, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	if err := checkAdvertised(ctx, w.client); err != nil {
		return w, err
	}

	metadata, err := awaitTopic(ctx, w.admin, topic.Name, false)
	wanted := chooseSettings(w.flags, topic, len(metadata.Brokers))
	w.Created = errors.Is(err, kerr.UnknownTopicOrPartition)
	if w.Created {
		for {
			var brokers int
			brokers, err = countBrokers(ctx, w.admin, topic.Name, len(metadata.Brokers))
			if !isUnanswered(err) { // a guess could leave the topic with too few replicas
				wanted = chooseSettings(w.flags, topic, brokers)
				err = createTopic(ctx, w.admin, topic, wanted, w.flags)
			}
			if !isUnanswered(err) || ctx.Err() != nil {
				break
			}

			// franz-go keeps its controller even if that closes every connection. KRaft names a random broker as the
			// controller in each response, so fresh metadata leads to another.
			time.Sleep(topicPoll)
			_, _ = w.client.Request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
		}
		if err != nil {
			return w, fmt.Errorf("create the topic %s: %w", topic.Name, namePermission(err, "CREATE"))
		}

		// Kafka cannot tell a removed broker from one that is down, and places replicas on both.
		if up := len(metadata.Brokers); up < int(wanted.minInSync) {
			w.warn(fmt.Sprintf("the new topic %s needs %d brokers for a write, and has %d; if the others are gone for "+
				"good, delete the topic, and start again with --kafka-replicas %[3]d", topic.Name, wanted.minInSync, up))
		}
		metadata, err = awaitTopic(ctx, w.admin, topic.Name, true)
	}
	if err != nil {
		return w, fmt.Errorf("look up the topic %s: %w", topic.Name, namePermission(err, "WRITE"))
	}
	w.Partitions = int32(len(metadata.Topics[topic.Name].Partitions))
	w.Replicas = metadata.Topics[topic.Name].Partitions.NumReplicas()

	configs, err := readConfigs(ctx, w.admin, topic.Name)
	isTooNew := w.Created && IsUnknownTopic(err) // another broker may not know the topic yet
	if err != nil && !isTooNew {
		w.warn(fmt.Sprintf("cannot read the settings of the topic %s, so they may be unsafe: %v", topic.Name,
			namePermission(err, "DESCRIBE_CONFIGS")))
	}
	if policy := configs[cleanupPolicy]; topic.Compacted && policy != "" && policy != compact {
		return w, fmt.Errorf("the topic %s has %s=%s, so its records would expire: set %[2]s=%[4]s", topic.Name,
			cleanupPolicy, policy, compact)
	}
	for _, risk := range findRisks(wanted, metadata.Topics[topic.Name], configs) {
		w.warn("the topic " + topic.Name + " has " + risk)
	}

	limit, err := strconv.Atoi(configs[maxMessageBytes])
	if err != nil {
		limit = maxBatchBytes
	}
	w.producer.Store(&producer{limit: min(limit, maxBatchBytes)})

	return w, nil
}

// Close drops the records that Kafka has not acknowledged, and closes the connections. It ignores a zero Writer.
func Close(w Writer) {
	if w.client == nil {
		return
	}

	resetProducer(w, 0)
	w.client.Close()
}

const (
	stallAfter = 5 * time.Second  // how long a write may make no progress before it counts as stalled
	warnEvery  = 30 * time.Second // pause between the warnings about a stalled write
)

// retriedError finds a broker's error in franz-go's summary of the response to a produce request.
var retriedError = regexp.MustCompile(`retrying@-?\d+,\d+\((.*?)\)}`)

// watch knows how long a write has waited, and why. It is a kgo.Logger, because franz-go reveals the errors that it
// retries only in its debug log.
type watch struct {
	began *atomic.Pointer[time.Time] // the start of the write, or its last acknowledgement; nil between writes
	cause *atomic.Pointer[string]

	throttledUntil *atomic.Pointer[time.Time] // outlasts a write, because a quota delays the next one
}

func newWatch() watch {
	return watch{&atomic.Pointer[time.Time]{}, &atomic.Pointer[string]{}, &atomic.Pointer[time.Time]{}}
}

// Level implements kgo.Logger.
func (watch) Level() kgo.LogLevel { return kgo.LogLevelDebug }

// Log implements kgo.Logger. It keeps the last error.
func (w watch) Log(_ kgo.LogLevel, message string, pairs ...any) {
	for _, value := range pairs {
		if err, isError := value.(error); isError {
			w.cause.Store(new(err.Error()))
		}

		if text, isText := value.(string); isText && message == "produced" {
			if found := retriedError.FindStringSubmatch(text); found != nil {
				w.cause.Store(&found[1])
			}
		}
	}
}

// OnProduceBatchWritten is a hook of franz-go. It keeps a long write that progresses from counting as stalled.
func (w watch) OnProduceBatchWritten(kgo.BrokerMetadata, string, int32, kgo.ProduceBatchMetrics) {
	if began := w.began.Load(); began != nil {
		w.began.CompareAndSwap(began, new(time.Now()))
	}
}

// OnBrokerThrottle is a hook of franz-go. It keeps the latest end of the brokers' pauses.
func (w watch) OnBrokerThrottle(_ kgo.BrokerMetadata, pause time.Duration, _ bool) {
	until := time.Now().Add(pause)
	if known := w.throttledUntil.Load(); known == nil || until.After(*known) {
		w.throttledUntil.Store(&until)
	}
}

// watchWrite marks a write as waiting, and warns while it is stalled, until stop is called.
func watchWrite(w Writer) (stop func()) {
	w.watch.cause.Store(new("no response"))
	w.watch.began.Store(new(time.Now()))

	ctx, cancel := context.WithCancel(context.Background())
	var warner sync.WaitGroup
	warner.Go(func() { warnWhileStalled(ctx, w) })

	return func() {
		cancel()
		warner.Wait()
		w.watch.began.Store(nil)
	}
}

func warnWhileStalled(ctx context.Context, w Writer) {
	for pause := time.Second; ; {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}

		pause = time.Second
		if stall := Stall(w); stall != "" {
			w.warn(stall + "; still trying")
			pause = warnEvery
		}
	}
}

// Stall describes a Write that has waited for too long, with the last error of the broker or the connection. It
// returns "" if there is none. Any goroutine may call it.
func Stall(w Writer) string {
	began := w.watch.began.Load()
	if began == nil || time.Since(*began) < stallAfter {
		return ""
	}

	waited := time.Since(*began).Round(time.Second)
	cause := *w.watch.cause.Load()
	if until := w.watch.throttledUntil.Load(); until != nil && time.Now().Before(*until) {
		cause = "a broker is throttling this client, which has exceeded its quota"
	}

	return fmt.Sprintf("Kafka has not acknowledged records of the topic %s for %v: %s", w.Topic, waited, cause)
}
