package peer

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"tandem/internal/host"
	"tandem/shard"
)

func TestBookAlternatesAddressesAfterFailures(t *testing.T) {
	const own, stored, moved = "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"
	book := OpenBook([]host.Member{{Name: "db-0", Address: own}, {Name: "db-1", Address: own}}, nil)

	for i, step := range []struct {
		name, inRoster, want string
		fails                bool
	}{
		{"db-0", stored, own, false}, // the settings come first
		{"db-0", stored, own, true},
		{"db-1", stored, own, false}, // another node's failure does not count
		{"db-0", stored, stored, false},
		{"db-0", stored, stored, true}, // the address that worked is kept
		{"db-0", stored, own, true},
		{"db-0", stored, stored, true},
		{"db-0", moved, moved, false}, // a new address in the roster is tried at once
		{"db-1", "", own, true},       // only the settings have an address
		{"db-1", "", own, false},
		{"db-1", stored, own, false},   // it has worked since it failed
		{"db-3", stored, stored, true}, // only the roster has one
		{"db-3", stored, stored, false},
	} {
		route := RouteTo(book, shard.Slot{Name: step.name, Address: step.inRoster, Status: shard.SlotActive})
		dialed, err := route.Names.Next(time.Minute)
		if route.Name != step.name || route.Address != step.want || dialed != step.want || err != nil {
			t.Fatalf("step %d: got %s at %s, resolved to %s, %v; want %s at %s", i, route.Name, route.Address, dialed, err,
				step.name, step.want)
		}

		if step.fails {
			RouteFailed(book, route)
		} else {
			RouteWorked(book, route)
		}
	}
}

func TestBookResolvesHostNames(t *testing.T) {
	hosts := map[string]string{"configured": "127.0.0.2", "added": "127.0.0.3"}
	lookup := func(_ context.Context, name string) ([]netip.Addr, error) {
		return []netip.Addr{netip.MustParseAddr(hosts[name])}, nil
	}
	book := OpenBook([]host.Member{{Name: "db-0", Address: "configured:7"}}, lookup)

	for slot, want := range map[shard.Slot]string{
		{Name: "db-0"}:                     "127.0.0.2:7",
		{Name: "db-3", Address: "added:8"}: "127.0.0.3:8",
	} {
		route := RouteTo(book, slot)
		if got, err := route.Names.Next(time.Minute); got != want || err != nil {
			t.Errorf("%s: got %s, %v; want %s", slot.Name, got, err, want)
		}
	}
}
