package snapshot

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"tandem/gateway/aggregator/fold"
	"tandem/internal/kafka"
	"tandem/wire"
	"tandem/wire/api"
)

// positionPrefix starts the key of the record that stores an aggregator's position in the feed. The whole key is
// positionPrefix + "INDEX/COUNT". It cannot collide with a user's key, which is the user's id and has no slash. All
// aggregators write to Kafka partition 0, because a snapshot relies on the order of its records.
//
// A snapshot writes a position without a token, then the changed users, and then the new position. If it is cut short,
// the next start finds no token and copies all users again. That is rare, since most snapshots fit one batch, which
// Kafka stores atomically.
//
// The position without a token still names the cluster, so that the topic is never reused for another cluster. Another
// cluster may assign a user to a different aggregator. Two aggregators would then write the same key, and a tombstone
// from one could erase the other's record.
const positionPrefix = "position/"

var errNoUser = errors.New("the record's value contains no user")

// topicUser is the value of a user's record.
type topicUser struct {
	Shard int            `json:"shard"`
	Epoch uint64         `json:"epoch"`
	LSN   uint64         `json:"lsn"`
	User  jsontext.Value `json:"user"`

	Created string `json:"created,omitzero"` // as in the feed
	Updated string `json:"updated,omitzero"`
}

// valueOf returns the value of a user's record, which is nil for a deleted user.
func valueOf(key fold.Key, user fold.User) ([]byte, error) {
	if user.JSON == "" {
		return nil, nil
	}

	// The digests depend on the exact bytes of the user.
	return json.Marshal(topicUser{key.Shard, user.Epoch, user.LSN, jsontext.Value(user.JSON),
		wire.FormatTime(user.Created), wire.FormatTime(user.Updated)}, jsontext.PreserveRawStrings(true))
}

// userOf is the inverse of valueOf.
func userOf(value []byte) (shard int, user fold.User, err error) {
	var stored topicUser
	if err := json.Unmarshal(value, &stored); err != nil {
		return 0, user, err
	}
	if stored.User == nil || stored.Shard < 0 {
		return 0, user, errNoUser
	}

	created, createdErr := api.ParseTime(stored.Created)
	updated, updatedErr := api.ParseTime(stored.Updated)
	user = fold.User{Epoch: stored.Epoch, LSN: stored.LSN, JSON: string(stored.User), Created: created, Updated: updated}

	return stored.Shard, user, cmp.Or(createdErr, updatedErr)
}

// topic is an open snapshot topic.
type topic struct {
	flags     kafka.Flags
	wanted    kafka.Topic
	partition fold.Partition
	writer    kafka.Writer
	log       *slog.Logger

	marks map[fold.Partition]mark // of all aggregators, as last read; nil once a snapshot has been saved since
	end   int64                   // the offset after the last record that was read or written
}

// OpenTopic reads a partition's users from a compacted topic, which it creates if it is missing.
func OpenTopic(ctx context.Context, flags kafka.Flags, name string, partition fold.Partition, log *slog.Logger) (
	Store, error) {
	flags = kafka.KeepPipes(flags)
	t := topic{flags: flags, wanted: kafka.Topic{Name: name, Partitions: 1, Compacted: true}, partition: partition,
		log: log}

	writer, err := kafka.OpenWriter(ctx, flags, t.wanted, func(text string) { log.Warn(text) })
	if err != nil {
		return Store{}, err
	}
	t.writer = writer
	if writer.Created {
		log.Info("created the topic", "topic", name, "replicas", writer.Replicas)
	}

	store := newStore(partition)
	t, err = readTopic(ctx, t, func(key fold.Key, user fold.User) { fold.Put(store.Users, key, user) })
	if err != nil {
		kafka.Close(writer)
		return Store{}, err
	}

	for other, at := range t.marks {
		store.Owner = at.Incarnation
		if other == partition {
			store.Position, store.Digests = at.Position, at.Digests
		}
		if other.Count != partition.Count {
			log.Warn("dropping a snapshot that was saved with a different COUNT in --partition", "topic", name,
				"found", other.String())
		}
	}
	if store.Position.Token == "" && len(store.Users) > 0 {
		log.Warn("the topic has users of this partition, but no finished snapshot; copying all users again", "topic", name)
	}

	// Writing outlasts ctx, because a stopping aggregator saves its last changes.
	writing, abort := context.WithCancel(context.WithoutCancel(ctx))
	store.IsShared, store.Abort = true, abort
	store.Stall = func() string { return kafka.Stall(writer) }
	go runTopic(writing, t, store.Snapshots, store.Results)

	return store, nil
}

// readTopic calls put for each write and deletion of the partition's users, in order. A write that replaces
// another comes after a deletion of that one. It sets t.marks and t.end.
func readTopic(ctx context.Context, t topic, put func(fold.Key, fold.User)) (topic, error) {
	t.marks, t.end = map[fold.Partition]mark{}, 0
	shards := map[string]int{} // each user's shard, by id, because a tombstone does not name its shard

	err := kafka.ReadFrom(ctx, t.flags, t.wanted.Name, map[int32]int64{0: 0}, func(r *kgo.Record) error {
		t.end = r.Offset + 1
		key := string(r.Key)
		name, isPosition := strings.CutPrefix(key, positionPrefix)

		var err error
		if isPosition {
			var at mark
			at.Partition, err = fold.ParsePartition(name)
			delete(t.marks, at.Partition)
			if r.Value != nil && err == nil {
				err = json.Unmarshal(r.Value, &at)
				t.marks[at.Partition] = at
			}
		} else {
			var number int
			var user fold.User
			if old, exists := shards[key]; exists {
				put(fold.Key{Shard: old, ID: key}, fold.User{})
				delete(shards, key)
			}
			if r.Value != nil {
				number, user, err = userOf(r.Value)
			}
			if r.Value != nil && t.partition.Has(number) {
				shards[key] = number
				put(fold.Key{Shard: number, ID: key}, user)
			}
		}

		if err != nil {
			return fmt.Errorf("the record at offset %d of the topic %s was not written by an aggregator (%w); "+
				"choose another --kafka-topic", r.Offset, t.wanted.Name, err)
		}

		return nil
	})

	return t, err
}
