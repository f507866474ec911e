package peer

import (
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
)

func TestGreetingRoundTrips(t *testing.T) {
	said := shard.Greeting{Least: 1, Most: 2, Cluster: "c", Role: shard.RoleNode, Name: "n", Build: "b",
		Incarnation: [16]byte{3}, Ring: 4, Shards: 5, Lease: 6, Grace: 7, Member: 8, Start: 9, Nonce: 10,
		Founders: []uint64{11}, Names: []string{"n"}, Replaced: []uint64{12}, Drained: true, Roster: growing().Roster,
		Recovered: 13, LeftOut: true}
	v := reflect.ValueOf(said)
	for i := range v.NumField() {
		if v.Field(i).IsZero() {
			t.Errorf("%s is not tested", v.Type().Field(i).Name)
		}
	}
	heard := Hear(Introduce(wire.Welcome, 1, said))
	said.Names, said.Replaced, said.Drained = nil, nil, false // not sent
	said.LeftOut = false
	if !reflect.DeepEqual(heard, said) {
		t.Errorf("sent %+v, received %+v", said, heard)
	}
}

func TestFirstGreeting(t *testing.T) {
	got := FirstGreeting(shard.RoleGateway, "c", "n", []host.Member{{Name: "b", Address: "x:1"}, {Name: "a"}}, 24)
	want := shard.Greeting{Least: wire.Least, Most: wire.Most, Cluster: "c", Role: shard.RoleGateway, Name: "n",
		Names: []string{"b", "a"}, Shards: 24}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want the greeting built from the arguments", got)
	}
}

func TestEachMismatchHasItsOwnCode(t *testing.T) {
	all := map[shard.Misfit]wire.Code{shard.OtherVersion: wire.WrongVersion, shard.OtherCluster: wire.WrongCluster,
		shard.OtherIncarnation: wire.WrongIncarnation, shard.OtherRing: wire.WrongRing,
		shard.OtherShards: wire.WrongShards, shard.OtherName: wire.WrongName,
		shard.OtherStore: wire.WrongStore, shard.OtherCertificate: wire.WrongCertificate}
	for misfit, code := range all {
		if got := CodeOf(misfit); got != code || mismatches[got] != misfit {
			t.Errorf("%s: got the wrong code %d, which maps back to %q", misfit, got, mismatches[got])
		}
	}
	if len(mismatches) != len(all) {
		t.Errorf("got %d codes, want %d", len(mismatches), len(all))
	}
	if CodeOf("") != wire.BadRequest {
		t.Errorf("no mismatch: got code %d, want BadRequest", CodeOf(""))
	}
}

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
	got := FoundingRoster([]host.Member{{Name: "b", Address: "x:1"}, {Name: "a", Address: "y:2"}})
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
