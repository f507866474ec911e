package main

import (
	"reflect"
	"testing"

	"tandem/node/bus"
	"tandem/node/disk"
	"tandem/node/leadership"
	"tandem/node/links"
	"tandem/node/nodetest"
	"tandem/node/purge"
	"tandem/node/replicas"
	"tandem/node/reserve"
	"tandem/node/status"
	"tandem/shard"
	"tandem/wire/peer"
)

// A field that its Wire function forgets would be a nil channel, on which the loop blocks for ever.
func TestEveryLoopIsFullyWired(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0)
	w.Lenient = true
	w.Marks = map[int]shard.Mark{}
	w.Book = peer.OpenBook(nil, nil)
	w.Links[1].Store(bus.NewLink())

	for _, wiring := range []any{
		disk.WireWAL(w), disk.WireRocksDB(w), disk.WireHealth(w), disk.WirePruning(w),
		leadership.WireLeases(w), leadership.WireViews(w), leadership.WireBroadcast(w),
		links.Wire(w, 1), links.WireDial(w), links.WireCatchUp(w, 1),
		purge.Wire(w), replicas.Wire(w), replicas.WireLimits(w), reserve.Wire(w),
		status.WireReadiness(w), status.WireMeasuring(w),
		&w.Lifecycle, &w.Reports, &w.Storage, &w.Peers, &w.Clients, &w.Cluster, &w.Membership,
	} {
		checkWired(t, reflect.ValueOf(wiring).Elem())
	}
}

// checkWired reports the zero fields of a struct, and of the structs that it embeds.
func checkWired(t *testing.T, wiring reflect.Value) {
	t.Helper()

	for field, value := range wiring.Fields() {
		if value.IsZero() {
			t.Errorf("%s.%s is not set", wiring.Type(), field.Name)
		} else if field.Anonymous && value.Kind() == reflect.Struct {
			checkWired(t, value)
		}
	}
}
