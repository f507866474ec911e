package snapshot

import (
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"iter"
	"maps"

	"github.com/twmb/franz-go/pkg/kgo"

	"tandem/gateway/aggregator/fold"
	"tandem/internal/kafka"
)

const flushRecords = 10_000 // how many records may be buffered

// runTopic writes each snapshot to the topic. Once Kafka has lost records, the changed users are not enough: runTopic
// then requests snapshots of all users, until it has written one.
func runTopic(ctx context.Context, t topic, snapshots <-chan *fold.Snapshot, results chan<- Result) {
	for snapshot := range snapshots {
		var err error
		users := maps.All(snapshot.Changed)
		if snapshot.All != nil {
			t, users, err = planRepair(ctx, t, snapshot)
		}
		if err == nil {
			t, err = produceSnapshot(ctx, t, users, markOf(snapshot))
		}

		var remains string
		if err == nil && snapshot.Purge != 0 {
			remains = findRemains(ctx, t)
		}

		// An unknown topic may have been created again, and other aggregators' records can hide that from the offsets.
		mayHaveLost := errors.Is(err, kafka.ErrLost) || kafka.IsUnknownTopic(err)
		wantsAll := mayHaveLost || (err != nil && snapshot.All != nil)
		results <- Result{snapshot, err, wantsAll, remains}
	}

	kafka.Close(t.writer)
	close(results)
}

// findRemains names the topic unless each user of the partition has only its latest record there. A client cannot
// remove the others: Kafka deletes records from a compacted topic only by compacting it.
func findRemains(ctx context.Context, t topic) string {
	hasReplaced := false
	_, err := readTopic(ctx, t, func(_ fold.Key, user fold.User) { hasReplaced = hasReplaced || user.JSON == "" })

	switch {
	case err != nil:
		return fmt.Sprintf("the Kafka topic %s, which cannot be read: %v", t.wanted.Name, err)
	case hasReplaced:
		return fmt.Sprintf("the Kafka topic %s, until Kafka compacts it", t.wanted.Name)
	}

	return ""
}

// planRepair creates the topic again if it is gone. It returns the writes that make the topic equal a snapshot of all
// users: those users, and a deletion for each other one that the topic has.
func planRepair(ctx context.Context, t topic, snapshot *fold.Snapshot) (topic, iter.Seq2[fold.Key, fold.User], error) {
	var warnings []string
	creator, err := kafka.OpenWriter(ctx, t.flags, t.wanted, func(text string) { warnings = append(warnings, text) })
	if err != nil {
		return t, nil, err
	}
	kafka.Close(creator)

	surplus := map[fold.Key]bool{}
	t, err = readTopic(ctx, t, func(key fold.Key, user fold.User) {
		delete(surplus, key)
		if _, exists := snapshot.All[key.Shard][key.ID]; !exists && user.JSON != "" {
			surplus[key] = true
		}
	})
	if err != nil {
		return t, nil, err
	}

	for _, at := range t.marks {
		if at.Incarnation != snapshot.Position.Incarnation {
			return t, nil, fmt.Errorf("the topic %s now has snapshots of the cluster %s; choose another --kafka-topic",
				t.wanted.Name, at.Incarnation)
		}
	}

	for _, warning := range warnings { // not before, or every failed attempt would repeat them
		t.log.Warn(warning)
	}
	t.log.Warn("writing all users to the topic again", "topic", t.wanted.Name, "replicas", creator.Replicas)

	return t, func(yield func(fold.Key, fold.User) bool) {
		for key := range surplus {
			if !yield(key, fold.User{}) {
				return
			}
		}
		fold.Each(snapshot.All)(yield)
	}, nil
}

// produceSnapshot writes users between an unfinished position and a mark (see positionPrefix).
func produceSnapshot(ctx context.Context, t topic, users iter.Seq2[fold.Key, fold.User], at mark) (topic, error) {
	positionKey := []byte(positionPrefix + at.Partition.String())
	unfinished, _ := json.Marshal(fold.Position{Incarnation: at.Incarnation, Shards: at.Shards}) // a subset of at
	finished, err := json.Marshal(at, json.Deterministic(true))
	if err != nil {
		return t, err
	}

	// A position that was saved with a different COUNT in --partition no longer matches the topic's users once this
	// aggregator writes to the topic.
	records := []*kgo.Record{{Key: positionKey, Value: unfinished}}
	for other := range t.marks {
		if other.Count != t.partition.Count {
			records = append(records, &kgo.Record{Key: []byte(positionPrefix + other.String())})
		}
	}

	for key, user := range users {
		if len(records) >= flushRecords-1 {
			t.end, err = produce(ctx, t, records)
			if err != nil {
				return t, err
			}
			records = nil
		}

		value, err := valueOf(key, user)
		if err != nil {
			return t, err
		}
		records = append(records, &kgo.Record{Key: []byte(key.ID), Value: value})
	}

	t.end, err = produce(ctx, t, append(records, &kgo.Record{Key: positionKey, Value: finished}))
	if err == nil {
		t.marks = nil
	}

	return t, err
}

// produce writes records, and returns the new t.end. Kafka does not report a loss if the producer's state was lost with
// the records, but it then assigns the same offsets again.
func produce(ctx context.Context, t topic, records []*kgo.Record) (int64, error) {
	if err := kafka.Write(ctx, t.writer, records); err != nil {
		return t.end, err
	}

	for _, record := range records {
		if record.Offset < 0 { // a broker may omit the offsets of a batch that was sent twice
			continue
		}
		if record.Offset < t.end {
			return t.end, fmt.Errorf("%w of the topic %s: it had reached offset %d, but is back at %d", kafka.ErrLost,
				t.wanted.Name, t.end, record.Offset)
		}
		t.end = record.Offset + 1
	}

	return t.end, nil
}
