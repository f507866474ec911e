package sink

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tandem/internal/kafka"
)

// withoutTopicIDs is a Kafka release that does not show that a topic was created again. kfake cannot cut a partition,
// so the tests replace the topic, which looks the same in such a release.
const withoutTopicIDs = "2.7"

// lossRig is a rig whose feed pauses after 30 of its 300 events, at the position 34.
type lossRig struct {
	rig
	feed    *script
	cluster *kfake.Cluster
}

func newLossRig(t *testing.T, version string) lossRig {
	feed := updates(300)
	feed.released.Store(34)
	cluster, brokers := startFake(t)
	r := lossRig{newRig(t, feed, brokers), feed, cluster}
	r.config.Kafka.MaxVersion = version

	return r
}

// fill runs a sink up to the feed's pause.
func (r lossRig) fill() {
	stop := r.start()
	r.awaitPosition(34)
	stop()
}

func (r lossRig) releaseAll() { r.feed.released.Store(int64(len(r.feed.lines))) }

func (r lossRig) deleteTopic(name string) {
	if err := r.cluster.DeleteTopic(name); err != nil {
		r.t.Fatal(err)
	}
}

// produce writes records to a topic, which it creates if it is missing.
func (r lossRig) produce(topic kafka.Topic, records ...*kgo.Record) {
	w, err := openWriter(r.t.Context(), r.config, topic)
	if err != nil {
		r.t.Fatal(err)
	}
	defer kafka.Close(w)

	if err := kafka.Write(r.t.Context(), w, records); err != nil {
		r.t.Fatal(err)
	}
}

// replaceEvents replaces the topic with one that has the given records.
func (r lossRig) replaceEvents(records []*kgo.Record) {
	r.deleteTopic("Events")

	var copies []*kgo.Record
	for _, old := range records {
		copies = append(copies, &kgo.Record{Partition: old.Partition, Key: old.Key, Value: old.Value})
	}
	r.produce(kafka.Topic{Name: "Events", Partitions: 3}, copies...)
}

// cut removes the topic's last record.
func (r lossRig) cut() {
	records := r.events()
	r.replaceEvents(records[:len(records)-1])
}

// denyReading withdraws the permission to read the events, until the returned function is called.
func (r lossRig) denyReading() (allow func()) {
	return r.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "Events",
		Err: kerr.TopicAuthorizationFailed, Count: -1}).Remove
}

func (r lossRig) expectMismatch(err error, text string) {
	r.t.Helper()

	if !errors.Is(err, ErrMismatch) || !strings.Contains(err.Error(), text) {
		r.t.Fatalf("got %v, want a mismatch with %q", err, text)
	}
}

// expectNewCopy waits for the end of the feed. Each partition must have both shards' resets, and all events after them.
func (r lossRig) expectNewCopy() {
	r.t.Helper()
	r.releaseAll()
	r.awaitPosition(len(r.feed.lines))

	var after []*kgo.Record
	resets := map[int32]string{}
	for _, record := range r.events() {
		if strings.HasPrefix(string(record.Key), "reset/") {
			resets[record.Partition] += string(record.Value)
		} else if resets[record.Partition] != "" {
			after = append(after, record)
		}
	}

	for partition := range int32(3) {
		want := fmt.Sprintf(`{"op":"reset","shard":0,"partition":%d}{"op":"reset","shard":1,"partition":%[1]d}`, partition)
		if got := resets[partition]; got != want {
			r.t.Errorf("partition %d has the resets %s, want %s", partition, got, want)
		}
	}
	checkUpdates(r.t, r.feed, after)
}

func TestLossIsFoundAtTheStart(t *testing.T) {
	t.Parallel()
	for want, c := range map[string]struct {
		version string
		damage  func(lossRig)
	}{
		"has lost the offsets":      {withoutTopicIDs, lossRig.cut},
		"it has been deleted":       {"", func(r lossRig) { r.deleteTopic("Events") }},
		"deleted and created again": {"", func(r lossRig) { r.replaceEvents(r.events()) }},
		"has a different record": {withoutTopicIDs, func(r lossRig) {
			records := r.events()
			slices.Reverse(records)
			r.replaceEvents(records)
		}},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			r := newLossRig(t, c.version)
			r.fill()
			c.damage(r)

			for range 2 { // failing must not destroy the evidence
				r.expectMismatch(r.startToFail()(), want)
			}

			r.config.OnGap, r.config.Since = "copy", "23"
			stop := r.start()
			r.expectNewCopy()
			stop()

			r.config.OnGap = "fail"
			r.start()
			r.awaitLog("resuming from")
		})
	}
}

func TestIdleSinkFindsALoss(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(lossRig){
		"cut":     lossRig.cut,
		"deleted": func(r lossRig) { r.deleteTopic("Events") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newLossRig(t, withoutTopicIDs)
			r.config.CheckEvery = 200 * time.Millisecond

			wait := r.startToFail()
			r.awaitPosition(34)
			damage(r)
			r.expectMismatch(wait(), "")
		})
	}
}

// The broker reports nothing, and the sink's own records fill the gap. The next start cannot read the topic, and must
// still know.
func TestOverwrittenLossIsRemembered(t *testing.T) {
	t.Parallel()
	r := newLossRig(t, withoutTopicIDs)
	r.fill()
	wait := r.startToFail()
	r.awaitLog("resuming from")

	r.cut()
	r.denyReading()
	r.releaseAll()
	r.expectMismatch(wait(), "has lost the offsets")
	r.expectMismatch(r.startToFail()(), "has lost the offsets")
}

func TestRunningSinkCopiesAfterALoss(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"", withoutTopicIDs} {
		t.Run("Kafka "+version, func(t *testing.T) {
			t.Parallel()
			r := newLossRig(t, version)
			r.config.OnGap = "copy"

			r.start()
			r.awaitPosition(34)
			r.cut()
			r.expectNewCopy()
		})
	}
}

// A broker also rejects a sequence number if it has only forgotten an idle producer.
func TestReportedLossAfterThePositionIsPublishedAgain(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"Events", "Events.position"} {
		t.Run(topic, func(t *testing.T) {
			t.Parallel()
			r := newLossRig(t, "")
			r.start()
			r.awaitPosition(34)

			r.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Topic: topic, Err: kerr.OutOfOrderSequenceNumber})
			r.releaseAll()
			r.awaitLog("OUT_OF_ORDER_SEQUENCE_NUMBER")
			r.awaitPosition(len(r.feed.lines))
			checkUpdates(t, r.feed, r.events())
		})
	}
}

func TestLostUnsavedRecordsArePublishedAgain(t *testing.T) {
	t.Parallel()
	r := newLossRig(t, withoutTopicIDs)
	r.config.SaveEvery = time.Hour
	r.start()
	r.awaitPosition(1)
	r.await("30 events", func() bool { return len(r.events()) == 30 })

	r.cut()
	r.releaseAll()
	r.awaitLog("going back to the saved position")
	r.await("every event", func() bool {
		values := map[string]bool{}
		for _, record := range r.events() {
			values[string(record.Value)] = true
		}
		return len(values) == 300
	})
}

func TestHarmlessChangesAreNoLoss(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(lossRig){
		"expired": func(r lossRig) {
			for partition := range int32(3) {
				if err := r.cluster.DeleteRecords("Events", partition, -1); err != nil {
					r.t.Fatal(err)
				}
			}
		},
		"unreadable": func(r lossRig) { r.denyReading() },
		"another producer": func(r lossRig) {
			r.produce(kafka.Topic{Name: "Events"}, &kgo.Record{Value: []byte("foreign")})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newLossRig(t, "")
			r.fill()
			change(r)

			r.releaseAll()
			r.start()
			r.awaitPosition(len(r.feed.lines))
		})
	}
}

// A broker that has just started does not know the topics yet. The controller does, but tells only those who may create
// them.
func TestStaleMetadataIsNoLoss(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"Events", "Events.position"} {
		for _, mayCreate := range []bool{true, false} {
			t.Run(fmt.Sprint(topic, " ", mayCreate), func(t *testing.T) {
				t.Parallel()
				r := newLossRig(t, "")
				r.start()
				r.awaitPosition(34)

				refusal := map[bool]*kerr.Error{true: kerr.TopicAlreadyExists, false: kerr.TopicAuthorizationFailed}[mayCreate]
				asked := r.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.CreateTopics}, Err: refusal, Count: -1})
				stale := r.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata, kmsg.Produce}, Topic: topic,
					Err: kerr.UnknownTopicOrPartition, Count: -1})
				r.releaseAll()
				r.await("a failed write, and the next session", func() bool { return asked.Hits() >= 2 })
				stale.Remove()

				r.awaitPosition(len(r.feed.lines))
				checkUpdates(t, r.feed, r.events())
				if log := fmt.Sprint(r.config.Log); strings.Contains(log, kafka.ErrLost.Error()) {
					t.Errorf("a loss was reported:\n%s", log)
				}
			})
		}
	}
}

// Without resets, the users that were deleted since the lost position would stay in the topic.
func TestLostPositionResetsTheShards(t *testing.T) {
	t.Parallel()
	r := newLossRig(t, "")
	r.fill()
	r.deleteTopic("Events.position")

	r.start()
	r.expectNewCopy()
}

func TestRunningSinkRestoresItsPosition(t *testing.T) {
	t.Parallel()
	r := newLossRig(t, "")
	r.start()
	r.awaitPosition(34)
	r.deleteTopic("Events.position")

	r.releaseAll()
	r.awaitPosition(len(r.feed.lines))
	checkUpdates(t, r.feed, r.events())
}

// The release 9d73a358 saved only the token.
func TestReleasedPositionIsResumedAndExtended(t *testing.T) {
	t.Parallel()
	r := newLossRig(t, withoutTopicIDs)
	r.fill()
	r.produce(kafka.Topic{Name: "Events.position", Compacted: true},
		&kgo.Record{Key: []byte("Events"), Value: fmt.Append(nil, 34)})

	records := r.events()
	r.deleteTopic("Events")
	r.expectMismatch(r.startToFail()(), "it has been deleted")
	r.produce(kafka.Topic{Name: "Events", Partitions: 3}, records...)

	r.releaseAll()
	stop := r.start()
	r.awaitPosition(len(r.feed.lines))
	stop()
	if repeats := checkUpdates(t, r.feed, r.events()); repeats != 0 {
		t.Errorf("got %d repeats, want none", repeats)
	}

	r.cut()
	r.expectMismatch(r.startToFail()(), "has lost the offsets")
}

// A broker that is cut off from the controller responds without an error, with its old end and leader epoch.
func TestFormerLeaderIsNoLoss(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"", "2.4"} {
		t.Run("max version "+version, func(t *testing.T) { testFormerLeader(t, version) })
	}
}

func testFormerLeader(t *testing.T, version string) {
	t.Parallel()
	r := newLossRig(t, version)
	r.config.Partitions = 1
	r.fill()
	if err := r.cluster.MoveTopicPartition("Events", 0, (r.cluster.LeaderFor("Events", 0)+1)%3); err != nil {
		t.Fatal(err)
	}
	respondOnce := func(epoch int32) {
		r.cluster.ControlKey(kmsg.ListOffsets.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
			asked := request.(*kmsg.ListOffsetsRequest).Topics[0]
			response := request.ResponseKind().(*kmsg.ListOffsetsResponse)
			response.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: "Events",
				Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: 10, LeaderEpoch: epoch}}}}
			return response, nil, asked.Topic == "Events" && asked.Partitions[0].Timestamp == -1
		})
	}

	respondOnce(0)
	r.config.CheckEvery = 50 * time.Millisecond
	stop := r.start()
	r.awaitLog("resuming from")
	respondOnce(0)
	r.await("a former leader at the start and in a check", func() bool {
		return strings.Count(r.log.String(), "a former leader") == 2
	})
	stop()
	if strings.Contains(r.log.String(), "has lost") {
		t.Error("a loss was reported")
	}

	r.config.CheckEvery = time.Hour
	respondOnce(1) // the current leader, as after an unclean election
	respondOnce(1) // the stopped sink may still have had a request in flight
	r.expectMismatch(r.startToFail()(), "has lost the offsets")
}
