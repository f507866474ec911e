package server

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/wire"
	"tandem/wire/peer"
)

// validateFrame checks the kind, shard and values of a frame from any sender. It returns the error frame to send, or
// nil.
func validateFrame(node *bus.Node, replicas *bus.Replicas, conn *bus.Conn, m *wire.Message) *wire.Message {
	peer := conn.Peer // -1 for a gateway
	isStream := isReplication(m.Kind)
	isLease := m.Kind == wire.LeasePing
	isRaft := m.Kind == wire.Raft
	isList := m.Kind == wire.List || m.Kind == wire.ListBy || m.Kind == wire.Search
	isCount := m.Kind == wire.Count || m.Kind == wire.CountBy
	hasFilter := m.Kind == wire.CountBy || m.Kind == wire.ListBy
	hasShard := isStream || m.Kind == wire.Get || m.Kind == wire.Write || isList

	shards := m.Set
	var single [1]uint64
	if hasShard {
		single[0] = m.Shard
		shards = single[:]
	}
	for _, c := range m.Cursors {
		shards = append(shards, c.Shard)
	}
	isAbsent := func(s uint64) bool { return s >= uint64(len(replicas.ByShard)) || replicas.ByShard[s] == nil }
	absent := slices.IndexFunc(shards, isAbsent)

	var idErr, textErr error
	if m.Kind == wire.Get || m.Kind == wire.Write {
		idErr = shard.CheckID(m.Record.ID)
		textErr = shard.CheckText(m.Record.Name, m.Record.Email)
	}
	if m.Kind == wire.Write && m.Record.Attributes != "" {
		normal, fault := attributes.Normalize([]byte(m.Record.Attributes))
		textErr = cmp.Or(textErr, attributesError(m, normal, fault))
	}
	if idErr != nil && shard.IsLegacyID(m.Record.ID) && (m.Kind == wire.Get || m.Op != wire.Create) {
		idErr = nil // ids that only earlier releases accepted can still be read, updated and deleted
	}
	if m.Op == wire.Reserve || m.Kind == wire.Get && m.Revision > 0 {
		idErr = nil // see validateUnique
	}

	code := wire.BadRequest
	var text string
	switch {
	case !node.Started && m.Kind != wire.Ping:
		code = wire.Unavailable
		text = node.Config.Name + " has not opened its data yet, or is waiting for the other nodes of a new cluster"
	case absent >= 0:
		code = wire.NotHere
		text = fmt.Sprintf("%s holds no replica of shard %d", node.Config.Name, shards[absent])
	case !hasShard && !isCount && m.Kind != wire.Changes && m.Kind != wire.Ping && !isLease && !isRaft:
		text = fmt.Sprintf("frame kind %d is not a request", m.Kind)
	case idErr != nil:
		text = idErr.Error()
	case isStream && peer < 0:
		// Only a node may send replication frames. Which node depends on the view, so the replica checks that.
		text = fmt.Sprintf("the sender holds no replica of shard %d, so it may not send replication frames", m.Shard)
	case (isRaft || isLease) && (peer < 0 || peer == node.Self):
		text = fmt.Sprintf("frame kind %d is only valid between nodes", m.Kind)
	case m.Kind == wire.SnapEnd && (m.LSN > 0) != (len(m.History) > 0):
		text = "malformed last frame of a snapshot: it must list the log's epochs if its LSN is above 0, and none if it is 0"
	case m.Kind == wire.Write && (m.Op < wire.Create || m.Op > wire.Fence):
		text = fmt.Sprintf("expected a write operation from 1 to 6, found %d", m.Op)
	case m.Kind == wire.Write && m.Op >= wire.Replace && conn.Codec.Version() < wire.Attributes:
		text = fmt.Sprintf("the operations replace, reserve and fence need a connection with protocol version %d",
			wire.Attributes)
	case m.Kind == wire.Write && (m.Record.Created < 0 || m.Record.Created > shard.MaxTime):
		text = fmt.Sprintf("expected a creation time from 0 to %d, found %d", int64(shard.MaxTime), m.Record.Created)
	case textErr != nil:
		text = textErr.Error()
	case isList && (m.Limit < 1 || m.Limit > 1000):
		text = fmt.Sprintf("expected a limit of 1 to 1000, found %d", m.Limit)
	case !hasShard && len(shards) > node.Layout.Shards:
		text = fmt.Sprintf("expected at most %d shards, found %d", node.Layout.Shards, len(shards))
	case hasFilter && (m.Fields == 0 || m.Fields&^(wire.HasEmail|wire.HasGroup) != 0):
		text = fmt.Sprintf("expected the filter fields 2 (email), 4 (group) or 6 (both), found %d", m.Fields)
	case hasFilter && m.Fields&wire.HasEmail != 0 && m.Record.Email == "":
		text = "an empty email is not indexed"
	default:
		return nil
	}

	return bus.ErrorFrame(m.ID, code, text)
}

// validateUnique is like validateFrame, for the reservation and the tokens of a get or a write that has passed it.
func validateUnique(m *wire.Message) *wire.Message {
	if shard.WritesUser(m.Op) && (m.Kind != wire.Get || m.Revision == 0) {
		return nil
	}

	var r shard.Reservation
	if m.Op == wire.Reserve {
		r = shard.ReservationOf((*shard.Record)(&m.Record))
	}
	if m.Match.Kind == wire.OneOf && slices.Equal(r.Owners, []string{""}) { // only a known version may be deleted
		r.Owners = nil
	}
	for _, id := range r.Owners {
		if err := shard.CheckID(id); err != nil && !shard.IsLegacyID(id) {
			return bus.ErrorFrame(m.ID, wire.BadRequest, "the owner of a reservation: "+err.Error())
		}
	}

	var text string
	switch {
	case m.Op == wire.Fence && (len(m.Tokens) != 1 || !shard.IsReservationID(m.Tokens[0].Reservation)):
		text = "expected one token for a reservation in a fence"
	case m.Op != wire.Fence && !shard.IsReservationID(m.Record.ID):
		text = fmt.Sprintf("expected the id of a reservation, found %q", m.Record.ID)
	case len(r.Owners) > shard.MaxOwners || r.Token.UpTo > math.MaxInt64:
		text = fmt.Sprintf("expected a reservation with at most %d owners and an epoch", shard.MaxOwners)
	default:
		return nil
	}

	return bus.ErrorFrame(m.ID, wire.BadRequest, text)
}

// validateShard is like validateFrame, for the shard of a user or a reservation. Earlier releases stored a user in any
// shard that a gateway named, so a gateway may still delete one there, also through a node that relays the write.
func validateShard(layout shard.Layout, m *wire.Message, isDirect bool) *wire.Message {
	mayCleanUp := m.Kind == wire.Write && m.Op == wire.Delete && !isDirect
	if mayCleanUp || (m.Kind != wire.Get && m.Kind != wire.Write) {
		return nil
	}
	if s, _ := shard.ShardOf(layout, m.Record.ID); uint64(s) != m.Shard {
		return bus.ErrorFrame(m.ID, wire.BadRequest, fmt.Sprintf("the id belongs to shard %d, not %d", s, m.Shard))
	}

	return nil
}

// validateDirect is like validateFrame, for what holds by construction in the writes of a gateway.
func validateDirect(m *wire.Message, now int64) *wire.Message {
	if m.Kind != wire.Write || !shard.WritesUser(m.Op) {
		return nil
	}

	change := peer.ChangeOf(m)
	if err := shard.CheckChange(&change); err != nil {
		return bus.ErrorFrame(m.ID, wire.BadRequest, err.Error())
	}
	if m.Deadline > now+shard.RememberFor {
		return bus.ErrorFrame(m.ID, wire.BadRequest, fmt.Sprintf("expected a deadline within the %v for which nodes "+
			"remember a request id", time.Duration(shard.RememberFor)))
	}

	return nil
}

// attributesError returns why the attributes of a write are invalid, given the results of attributes.Normalize.
func attributesError(m *wire.Message, normal string, fault *attributes.Fault) error {
	if m.Op != wire.Update {
		normal = attributes.Whole(normal)
	}

	switch {
	case fault != nil:
		return fault
	case normal != m.Record.Attributes:
		return errors.New("attributes: expected JSON without white space or optional escapes, or nothing for none")
	}

	return nil
}

// isReplication reports whether a frame kind is one that a leader sends to its backup, or that a witness
// receives.
func isReplication(kind wire.Kind) bool {
	switch kind {
	case wire.Ages, wire.SnapSum, wire.Scrub, wire.Witness, wire.Fetch, wire.SnapEvents:
		return true
	case wire.Position, wire.Stored, wire.StreamError: // the backup's responses
		return false
	}
	return kind >= wire.Ask && kind <= wire.SnapEnd
}
