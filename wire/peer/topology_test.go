package peer

import (
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/wire"
	"tandem/wire/proc"
)

// growing returns the topology of a cluster with three shards, in which db-1 has left and db-4 is joining.
func growing() shard.Topology {
	slots := []shard.Slot{
		{Name: "db-0", Address: "a:1", Status: shard.SlotActive},
		{},
		{Name: "db-2", Address: "c:1", Status: shard.SlotActive},
		{Name: "db-3", Address: "d:1", Status: shard.SlotLeaving},
		{Name: "db-4", Address: "e:1", Status: shard.SlotJoining},
	}

	return shard.Topology{Roster: shard.Roster{Revision: 7, Slots: slots}, Ring: []int{0, 4, 2},
		Targets: [][2]int{{0, 4}, {4, 2}, {2, 0}}, Learners: []int{shard.NoNode, 4, 0}}
}

func TestFoundingRoster(t *testing.T) {
	got := FoundingRoster([]proc.Member{{Name: "b", Address: "x:1"}, {Name: "a", Address: "y:2"}})
	want := shard.Roster{Slots: []shard.Slot{{Name: "b", Address: "x:1", Status: shard.SlotActive},
		{Name: "a", Address: "y:2", Status: shard.SlotActive}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestTopologyRoundTripsWithoutItsOperation(t *testing.T) {
	sent, m := growing(), &wire.Message{}
	sent.Operation = shard.Operation{Kind: shard.ReplaceNode, Replicas: 2}
	if err := wire.NewCodec().Decode(m, frame(ClusterFrame(&sent))[wire.HeadSize:]); err != nil {
		t.Fatal(err)
	}

	if got, err := TopologyOf(m, 3); err != nil || !reflect.DeepEqual(got, growing()) {
		t.Errorf("got %+v, %v; want %+v", got, err, growing())
	}
}

func TestStatusesHaveTheSameNumbersOnTheWire(t *testing.T) {
	slots := wire.NewCodec().Layouts()[wire.Cluster].Fields[1]
	if got := slots.Elements[2].Words; !reflect.DeepEqual(got, shard.SlotStatusNames[:]) {
		t.Errorf("the wire has the statuses %q, want %q", got, shard.SlotStatusNames)
	}
}

func TestInvalidTopologyIsRejected(t *testing.T) {
	for _, c := range []struct {
		want  string
		spoil func(m *wire.Message)
	}{
		{"expected target nodes for 3 shards, found them for 2", func(m *wire.Message) { m.Targets = m.Targets[:2] }},
		{"expected target nodes for 3 shards, found them for 4",
			func(m *wire.Message) { m.Targets = append(m.Targets, m.Targets[0]) }},
		{"refers to the unused node number 1", func(m *wire.Message) { m.Ring[0] = 1 }},
		{"refers to the unused node number 5", func(m *wire.Message) { m.Targets[2].First = 5 }},
		{"refers to the unused node number 64", func(m *wire.Message) { m.Targets[0].Second = 64 }},
		{"refers to the unused node number 0", func(m *wire.Message) { m.Slots = nil }},
		{"a learner (new replica) for shard 3, but there are only 3 shards",
			func(m *wire.Message) { m.Learners[0].Shard = 3 }},
		{"a learner (new replica) for shard 18446744073709551615",
			func(m *wire.Message) { m.Learners[0].Shard = math.MaxUint64 }},
		// As an int, this number is shard.NoNode.
		{"refers to the unused node number 18446744073709551615",
			func(m *wire.Message) { m.Learners[0].Node = math.MaxUint64 }},
	} {
		valid := growing()
		m := ClusterFrame(&valid)
		c.spoil(m)

		if _, err := TopologyOf(m, 3); !errors.Is(err, ErrTopology) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want ErrTopology with %q", err, c.want)
		}
	}
}
