package peer

import (
	"reflect"
	"testing"

	"tandem/shard"
	"tandem/wire"
	"tandem/wire/proc"
)

func TestGreetingRoundTrips(t *testing.T) {
	said := shard.Greeting{Least: 1, Most: 2, Cluster: "c", Role: shard.RoleNode, Name: "n", Build: "b",
		Incarnation: [16]byte{3}, Ring: 4, Shards: 5, Lease: 6, Grace: 7, Member: 8, Start: 9, Nonce: 10,
		Founders: []uint64{11}, Names: []string{"n"}, Replaced: []uint64{12}, Drained: true, Roster: growing().Roster}
	v := reflect.ValueOf(said)
	for i := range v.NumField() {
		if v.Field(i).IsZero() {
			t.Errorf("%s is not tested", v.Type().Field(i).Name)
		}
	}
	heard := Hear(Introduce(wire.Welcome, 1, said))
	said.Names, said.Replaced, said.Drained = nil, nil, false // not sent
	if !reflect.DeepEqual(heard, said) {
		t.Errorf("sent %+v, received %+v", said, heard)
	}
}

func TestFirstGreeting(t *testing.T) {
	got := FirstGreeting(shard.RoleGateway, "c", "n", []proc.Member{{Name: "b", Address: "x:1"}, {Name: "a"}}, 24)
	want := shard.Greeting{Least: wire.Least, Most: wire.Most, Cluster: "c", Role: shard.RoleGateway, Name: "n",
		Names: []string{"b", "a"}, Shards: 24}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want the greeting built from the arguments", got)
	}
}

func TestEachMismatchHasItsOwnCode(t *testing.T) {
	all := map[shard.Misfit]wire.Code{shard.OtherVersion: wire.WrongVersion, shard.OtherCluster: wire.WrongCluster,
		shard.OtherIncarnation: wire.WrongIncarnation, shard.OtherRing: wire.WrongRing,
		shard.OtherShards: wire.WrongShards, shard.OtherLease: wire.WrongLease, shard.OtherName: wire.WrongName,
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
