package sink

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"tandem/internal/kafka"
)

// PositionSuffix is appended to the topic's name to name the compacted topic that stores the sink's position.
const PositionSuffix = ".position"

// topicHeader names the header of a position's record that has all but the token. The token alone is the record's
// value, which is all that the release 9d73a358 reads and writes.
const topicHeader = "topic"

// position is a point in the feed, with what the topic contained at that point. Its slice is never changed in place.
type position struct {
	Token   string `json:"-"`              // "" if there is no position
	TopicID string `json:"id,omitempty"`   // "" before Kafka 2.8
	Tails   []tail `json:"partitions"`     // by partition; nil in a position of the release 9d73a358
	Lost    string `json:"lost,omitempty"` // a loss that later records may hide from the next start
}

// tail identifies the last record of a partition.
type tail struct {
	End int64  `json:"end"`           // the offset after the record
	Sum uint32 `json:"crc,omitempty"` // the checksum of its value; 0 if the sink has not seen the record
}

// readPosition returns the saved position.
func readPosition(ctx context.Context, c Config) (position, error) {
	last := &kgo.Record{}
	err := kafka.ReadFrom(ctx, c.Kafka, c.Topic+PositionSuffix, map[int32]int64{0: 0}, func(r *kgo.Record) error {
		if string(r.Key) == c.Topic {
			last = r
		}
		return nil
	})
	if err != nil || len(last.Value) == 0 { // a tombstone removes the position
		return position{}, err
	}

	at := position{Token: string(last.Value)}
	for _, header := range last.Headers {
		if header.Key != topicHeader {
			continue
		}
		if err := json.Unmarshal(header.Value, &at); err != nil {
			return position{}, fmt.Errorf("the position at offset %d of the topic %s has an invalid header: %w",
				last.Offset, last.Topic, err)
		}
	}

	return at, nil
}

// writePosition saves a position.
func writePosition(ctx context.Context, s session, at position) error {
	header, err := json.Marshal(at)
	if err != nil {
		return err
	}

	record := &kgo.Record{Key: []byte(s.Topic), Value: []byte(at.Token),
		Headers: []kgo.RecordHeader{{Key: topicHeader, Value: header}}}

	return kafka.Write(ctx, s.positions, []*kgo.Record{record})
}

// adopt extends a position to a topic as it is now. A partition's tail stays if it is known, because the records after
// it are published again.
func adopt(at position, extent kafka.Extent) position {
	at.TopicID, at.Tails = extent.ID, slices.Clone(at.Tails)
	for partition := len(at.Tails); partition < len(extent.Ends); partition++ {
		at.Tails = append(at.Tails, tail{End: extent.Ends[partition]})
	}

	return at
}

// hasRecords reports whether the topic had received any record at a position.
func hasRecords(at position) bool {
	return slices.ContainsFunc(at.Tails, func(t tail) bool { return t.End > 0 })
}

// ErrMismatch means that the topic lacks records from before the saved position, so resuming would leave a gap in it.
var ErrMismatch = errors.New("the topic no longer matches the saved position")

// errSeenEnough ends the reading of a topic early.
var errSeenEnough = errors.New("seen enough")

const cutFormat = "partition %d has lost the offsets %d to %d"

// findLoss describes how the topic differs from a position. It returns "" if it does not.
func findLoss(ctx context.Context, s session, at position) (string, error) {
	if at.Token == "" || at.Lost != "" {
		return at.Lost, nil
	}

	extent, err := kafka.InspectTopic(ctx, s.positions, s.Topic)
	switch {
	case errors.Is(err, kafka.ErrLost):
		return "it has been deleted", nil
	case err != nil:
		return "", err
	}

	if loss := compareExtent(at, extent); loss != "" {
		return loss, kafka.CheckCurrent(ctx, s.positions, s.Topic, extent)
	}

	loss, err := compareTails(ctx, s.Config, at)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		fmt.Fprintf(s.Log, "only the offsets of the topic %s were compared with the saved position, because comparing "+
			"its last records needs the permission READ\n", s.Topic)
		return "", nil
	}

	return loss, err
}

// compareExtent is like findLoss, but only looks at the topic's id and offsets.
func compareExtent(at position, extent kafka.Extent) string {
	if at.TopicID != "" && extent.ID != "" && at.TopicID != extent.ID {
		return "it has been deleted and created again"
	}
	if len(extent.Ends) < len(at.Tails) {
		return fmt.Sprintf("its number of partitions is %d instead of %d", len(extent.Ends), len(at.Tails))
	}

	for partition, t := range at.Tails {
		if end := extent.Ends[partition]; end < t.End {
			return fmt.Sprintf(cutFormat, partition, end, t.End-1)
		}
	}

	return ""
}

// compareTails finds a partition that has lost records and then grown again. It cannot judge one whose tail has expired
// or been compacted.
func compareTails(ctx context.Context, c Config, at position) (loss string, err error) {
	from, seen := map[int32]int64{}, map[int32]bool{}
	for partition, t := range at.Tails {
		if t.Sum != 0 {
			from[int32(partition)] = t.End - 1
		}
	}

	err = kafka.ReadFrom(ctx, c.Kafka, c.Topic, from, func(r *kgo.Record) error {
		seen[r.Partition] = true
		if t := at.Tails[r.Partition]; r.Offset == t.End-1 && crc32.ChecksumIEEE(r.Value) != t.Sum {
			loss = fmt.Sprintf("partition %d has a different record at offset %d", r.Partition, r.Offset)
		}
		if loss != "" || len(seen) == len(from) {
			return errSeenEnough
		}
		return nil
	})
	if errors.Is(err, errSeenEnough) {
		return loss, nil
	}

	return "", err
}

// advance returns the tails after some written records. If Kafka has given one of them an offset that it had already
// used, it also describes the loss: a broker that has lost all of a producer's records reports no error.
func advance(tails []tail, records []*kgo.Record) (_ []tail, loss string) {
	tails = slices.Clone(tails)
	for _, r := range records {
		switch t := tails[r.Partition]; {
		case r.Offset < 0: // the record has failed, or the broker has not said where it is
		case r.Offset < t.End:
			return tails, fmt.Sprintf(cutFormat, r.Partition, r.Offset, t.End-1)
		default:
			tails[r.Partition] = tail{End: r.Offset + 1, Sum: crc32.ChecksumIEEE(r.Value)}
		}
	}

	return tails, ""
}

// findOverlap describes the loss if one of the records has been stored in place of one from before a position.
func findOverlap(at position, records []*kgo.Record) string {
	for _, r := range records {
		if int(r.Partition) < len(at.Tails) && r.Offset >= 0 && r.Offset < at.Tails[r.Partition].End {
			return fmt.Sprintf(cutFormat, r.Partition, r.Offset, at.Tails[r.Partition].End-1)
		}
	}

	return ""
}
