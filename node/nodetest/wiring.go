package nodetest

import (
	"log/slog"
	"os"
	"testing"
	"time"

	"tandem/internal/proc"
	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/views"
)

// newWiring returns a wiring with a silent log, and with the view service's channels, which start-up would add.
func newWiring(node bus.Node) *bus.Wiring {
	node.Log = slog.New(slog.DiscardHandler)
	wiring := bus.NewWiring(node)
	wiring.Views = bus.NewViewService(views.Service{})

	return wiring
}

// Unopened returns the wiring of node self of the nodes db-0, db-1 and db-2, without a store or any running loop.
func Unopened(self int) *bus.Wiring {
	members := []proc.Member{{Name: "db-0", Address: "127.0.0.1:1"}, {Name: "db-1", Address: "127.0.0.1:2"},
		{Name: "db-2", Address: "127.0.0.1:3"}}

	return newWiring(bus.Node{Config: config.Config{Name: members[self].Name, Shards: Layout.Shards}, Layout: Layout,
		Members: members, Self: self})
}

// Wiring returns the wiring of node self with a store in dir, which has a column family for each of the given shards.
// The node's loops are not started.
func Wiring(t *testing.T, dir string, l shard.Layout, self int, shards ...int) *bus.Wiring {
	t.Helper()

	c := config.Config{Data: dir, Shards: l.Shards, CacheMB: 1}
	wiring := newWiring(bus.Node{Config: c, Layout: l, Members: make([]proc.Member, l.Nodes), Self: self})

	db, err := OpenStore(config.StoreOptions(c))
	if err == nil {
		db, err = store.AddFamilies(db, shards)
	}
	if err != nil {
		t.Fatal(err)
	}
	wiring.DB = db

	// Loops may outlive the test, so the store stays open, and a flush can add a file until the directory is gone.
	t.Cleanup(func() { Await(t, "the removal of "+dir, func() bool { return os.RemoveAll(dir) == nil }) })

	// The loops that read the next two channels are not running. Replace the channels, so that senders do not block.
	wiring.DiskHealth = DiscardDiskReports()
	wiring.IndexUpdates = make(chan bus.IndexUpdate, 1<<16)

	return wiring
}

// DiscardDiskReports returns a channel that accepts and drops disk reports.
func DiscardDiskReports() chan bus.DiskReport {
	reports := make(chan bus.DiskReport)
	go func() {
		for range reports {
		}
	}()

	return reports
}

// Await waits until a condition holds, and fails the test if that takes a minute.
func Await(t *testing.T, what string, holds func() bool) {
	t.Helper()

	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}
