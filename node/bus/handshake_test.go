package bus

import (
	"testing"

	"tandem/node/config"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire/proc"
)

// TestAStoreThatJoinsGreetsAgain: what was greeted while this node did not know its cluster yet ends when it does; its
// greeting says so from then on.
func TestAStoreThatJoinsGreetsAgain(t *testing.T) {
	members := []proc.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}}
	wiring := NewWiring(Node{Config: config.Config{Name: "db-0"}, Layout: shard.Layout{Nodes: 3, Shards: 24},
		Members: members})
	before, early := Handshake(&wiring.Node), LoadOrigin(wiring.Origin)
	stores := []uint64{1<<16 | 1, 1<<16 | 2, 1<<16 | 3}
	RecordOrigin(wiring.Origin, views.State{})
	select {
	case <-early.Known:
		t.Error("an empty state tells no cluster")
	default:
	}
	state := views.State{Members: stores, Incarnation: shard.Incarnation(stores, nil)}
	RecordOrigin(wiring.Origin, state)
	<-early.Known
	// never another one
	RecordOrigin(wiring.Origin, views.State{Members: []uint64{9<<16 | 1, 9<<16 | 2, 9<<16 | 3}, Incarnation: [16]byte{9}})
	after := Handshake(&wiring.Node)
	if before.Incarnation != [16]byte{} || after.Incarnation != state.Incarnation || len(after.Founders) != 3 {
		t.Errorf("before %v, after %v", before.Incarnation, after.Incarnation)
	}
	// all but the name, which is its own, fits who knows none
	if in, text := shard.Fits(before, after, ""); in != shard.OtherName {
		t.Error(in, text)
	}
}
