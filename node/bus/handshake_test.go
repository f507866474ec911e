package bus

import (
	"testing"

	"tandem/node/config"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire/proc"
)

// Once a node learns which cluster it belongs to, Origin.Known is closed and its handshakes name that cluster.
func TestHandshakeGainsOrigin(t *testing.T) {
	members := []proc.Member{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}}
	wiring := NewWiring(Node{Config: config.Config{Name: "db-0"}, Layout: shard.Layout{Nodes: 3, Shards: 24},
		Members: members})
	before, early := Handshake(&wiring.Node), wiring.Origin.Load()
	stores := []uint64{1<<16 | 1, 1<<16 | 2, 1<<16 | 3}
	RecordOrigin(wiring.Origin, views.State{})
	select {
	case <-early.Known:
		t.Error("an empty state set the origin")
	default:
	}
	state := views.State{Members: stores, Incarnation: shard.Incarnation(stores, nil)}
	RecordOrigin(wiring.Origin, state)
	<-early.Known
	// A known origin is never replaced.
	RecordOrigin(wiring.Origin, views.State{Members: []uint64{9<<16 | 1, 9<<16 | 2, 9<<16 | 3}, Incarnation: [16]byte{9}})
	after := Handshake(&wiring.Node)
	if before.Incarnation != [16]byte{} || after.Incarnation != state.Incarnation || len(after.Founders) != 3 {
		t.Errorf("got incarnation %v before and %v after; want zero before and the cluster's after", before.Incarnation, after.Incarnation)
	}
	// A handshake without an origin is compatible with one that has an origin. The only mismatch is the name, because
	// both handshakes come from this node.
	if in, text := shard.Fits(before, after, ""); in != shard.OtherName {
		t.Errorf("got mismatch %q (%s), want %q", in, text, shard.OtherName)
	}
}
