package inspect

import (
	"fmt"
	"slices"
	"strings"

	"tandem/wire"
)

// Filter selects the frames to print. A response is printed if its request was printed.
type Filter struct {
	Kind    []string `help:"Print only these frame kinds and their responses (default: all except background traffic; see --chatter)." placeholder:"KIND"`
	Shard   int64    `help:"Print only frames for this shard (default: any)." default:"-1"`
	ID      string   `name:"id" help:"Print only frames for the user with this id."`
	Sample  int      `help:"Print one in this many requests, with its response." default:"1"`
	Chatter bool     `help:"Also print background traffic: pings, leases, Raft messages, and the frame kinds applied and scrub."`
}

// validateFilter rejects unknown kinds and a sample rate below 1. Errors wrap ErrSettings.
func validateFilter(f Filter) error {
	var names []string
	for _, row := range wire.NewCodec().Layouts() {
		names = append(names, row.Name)
	}

	for _, kind := range f.Kind {
		if !slices.Contains(names, kind) {
			return fmt.Errorf("%w: --kind: expected one of %s; found %q", ErrSettings, strings.Join(names, " "), kind)
		}
	}
	if f.Sample < 1 {
		return fmt.Errorf("%w: --sample: expected at least 1, found %d", ErrSettings, f.Sample)
	}
	return nil
}

// matches reports whether a frame passes the filters on kind, shard and user id. It does not consider --sample, or
// whether a response's request was printed.
func matches(f *Filter, m *wire.Message, kindName string) bool {
	kindOK := slices.Contains(f.Kind, kindName) || len(f.Kind) == 0 && (f.Chatter || !isBackground(m.Kind))

	shardOK := f.Shard < 0 || hasShard(m.Kind) && m.Shard == uint64(f.Shard) || slices.Contains(m.Set, uint64(f.Shard))

	idOK := f.ID == "" || m.Record.ID == f.ID ||
		slices.ContainsFunc(m.Records, func(r wire.Record) bool { return r.ID == f.ID }) ||
		slices.ContainsFunc(m.Entries, func(e wire.Entry) bool { return e.ID == f.ID })

	return kindOK && shardOK && idOK
}

// isBackground reports whether even an idle cluster constantly sends frames of this kind.
func isBackground(k wire.Kind) bool {
	switch k {
	case wire.Ping, wire.Pong, wire.LeasePing, wire.LeasePong, wire.Raft, wire.Applied, wire.Scrub:
		return true
	}
	return false
}

// hasShard reports whether frames of this kind have a shard field.
func hasShard(k wire.Kind) bool {
	isReplication := k >= wire.Ask && k <= wire.SnapEnd || k >= wire.StoredPiece
	return isReplication || k == wire.Get || k == wire.Write || k == wire.List || k == wire.ListBy || k == wire.Page
}
