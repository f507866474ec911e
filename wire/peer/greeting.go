package peer

import (
	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
)

// FirstGreeting returns the part of this process's greeting that follows from its settings. members must be in ring
// order. The caller adds Incarnation, Ring and Build. A node also adds its lease times, its store's member id, and its
// start (see wire.StoreStart).
func FirstGreeting(role, cluster, name string, members []host.Member, shards int) shard.Greeting {
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = m.Name
	}

	return shard.Greeting{
		Least:   wire.Least,
		Most:    wire.Most,
		Cluster: cluster,
		Role:    role,
		Name:    name,
		Names:   names,
		Shards:  uint64(shards),
	}
}

// Say converts a greeting to its wire form, which omits four fields. Founders and Roster are sent as fields of the
// message instead, Names is sent only as its hash (Ring), and Replaced is never sent.
func Say(g shard.Greeting) wire.Greeting {
	return wire.Greeting{
		Least:       g.Least,
		Most:        g.Most,
		Cluster:     g.Cluster,
		Role:        g.Role,
		Name:        g.Name,
		Build:       g.Build,
		Incarnation: g.Incarnation,
		Ring:        g.Ring,
		Shards:      g.Shards,
		Lease:       g.Lease,
		Grace:       g.Grace,
		Store:       g.Member,
		Start:       wire.StoreStart{Number: g.Start, Nonce: g.Nonce},
		Recovered:   g.Recovered,
	}
}

// Introduce returns a hello or welcome frame that carries the greeting g.
func Introduce(kind wire.Kind, id uint64, g shard.Greeting) *wire.Message {
	return &wire.Message{Kind: kind, ID: id, Greeting: Say(g), Founders: g.Founders, Revision: g.Roster.Revision,
		Slots: g.Roster.Slots}
}

// Hear returns the greeting in a hello or welcome frame. Names and Replaced are nil, and Founders is set only if the
// frame lists founders.
func Hear(m *wire.Message) shard.Greeting {
	g := &m.Greeting
	least, most := wire.VersionsOf(g)
	return shard.Greeting{
		Least:       least,
		Most:        most,
		Cluster:     g.Cluster,
		Role:        g.Role,
		Name:        g.Name,
		Build:       g.Build,
		Incarnation: g.Incarnation,
		Ring:        g.Ring,
		Shards:      g.Shards,
		Lease:       g.Lease,
		Grace:       g.Grace,
		Member:      g.Store,
		Start:       g.Start.Number,
		Nonce:       g.Start.Nonce,
		Founders:    m.Founders,
		Recovered:   g.Recovered,
		Roster:      shard.Roster{Revision: m.Revision, Slots: m.Slots},
	}
}

// mismatches maps each handshake error code to the mismatch that it reports.
var mismatches = map[wire.Code]shard.Misfit{
	wire.WrongVersion:     shard.OtherVersion,
	wire.WrongCluster:     shard.OtherCluster,
	wire.WrongIncarnation: shard.OtherIncarnation,
	wire.WrongRing:        shard.OtherRing,
	wire.WrongShards:      shard.OtherShards,
	wire.WrongName:        shard.OtherName,
	wire.WrongStore:       shard.OtherStore,
	wire.WrongCertificate: shard.OtherCertificate,
}

// CodeOf returns the error code for a handshake mismatch, or BadRequest for "".
func CodeOf(mismatch shard.Misfit) wire.Code {
	for code, m := range mismatches {
		if m == mismatch {
			return code
		}
	}
	return wire.BadRequest
}

// MisfitError means that the handshake failed because the two processes are incompatible.
type MisfitError struct {
	In      shard.Misfit // what differs; "" if the response was neither a welcome nor a handshake error
	Text    string       // the message, which gives both sides' values; written by the side that found the mismatch
	Refused bool         // the remote side found the mismatch

	// LeftOutIn is the epoch of a recovery that the remote side comes from, and this side predates; otherwise 0.
	LeftOutIn uint64
}

func (e MisfitError) Error() string { return e.Text }
