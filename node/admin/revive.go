package admin

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/node/bus"
	"tandem/node/status"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire/textapi"
)

const reviveUsage = "REVIVE member store"

// handleRevive restarts the node on a former store, which then joins under a new member id (rule R100). The
// store is a set-aside directory's name, or "." for the current one.
func handleRevive(wiring *bus.Wiring, args []string) any {
	dir := wiring.Config.Data
	member, err := strconv.ParseUint(args[0], 10, 64)

	// Find the store. One that a recovery has left out is never revived.
	var found textapi.Store
	isOutside := hasLeft(wiring) || !slices.Contains(wiring.State.Load().Members, wiring.Member)
	if args[1] == "." && isOutside && !wiring.Handshake.LeftOut {
		found = textapi.Store{Path: dir, Member: wiring.Member}
	}
	for _, aside := range status.AsideStores(&wiring.Node, &wiring.Storage) {
		if filepath.Base(aside.Path) == args[1] && aside.Recovered >= wiring.Origin.Load().Recovered {
			found = aside
		}
	}

	// The new member id must be a later generation of that store, on this node. shard.Displaces is a permission rather
	// than a generation, and counts as 0.
	sameStore := found.Member != 0 && shard.StoreOf(member) == shard.StoreOf(found.Member)
	later := shard.GenerationOf(member) > shard.GenerationOf(found.Member)%shard.Displaces
	fits := sameStore && later && shard.NodeOf(member) == wiring.Self
	if err != nil || !fits {
		return textapi.ChangeResult{Code: textapi.Refused, Error: fmt.Sprintf("expected %s, with a later generation of "+
			"a store that was replaced or set aside, found %q", reviveUsage, strings.Join(args, " "))}
	}

	// Only record the swap. The next start carries it out, when the current store is closed.
	swap := store.SwapFor(dir, found.Path, time.Now())
	swap.Revival = store.Revival{Member: member, Resized: wiring.Roster.Load().Revision > 0}
	if err := store.BeginRecovery(dir, swap); err != nil {
		return textapi.ChangeResult{Code: textapi.Uncertain, Error: err.Error()}
	}
	bus.Offer(wiring.Restart, "an operator has chosen a copy in "+found.Path)

	return textapi.ChangeResult{Applied: true}
}
