package server

import (
	"cmp"
	"errors"
	"fmt"

	"tandem/internal/capability"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire"
)

// maxLimit is the most users that a list or a search may request.
const maxLimit = 1000

// validateFrame checks the kind, the shards and the values of a frame from any sender. It returns the error frame to
// send, or nil. Code that handles a valid frame may index replicas.ByShard with each shard that the frame names.
//
// A get or a write must then also pass the checks in validatewrite.go.
func validateFrame(node *bus.Node, replicas *bus.Replicas, conn *bus.Conn, m *wire.Message) *wire.Message {
	if !node.Started && m.Kind != wire.Ping {
		text := node.Config.Name + " has not opened its data yet, or is waiting for the other nodes of a new cluster"
		return bus.ErrorFrame(m.ID, wire.Unavailable, text)
	}
	if s, found := firstAbsentShard(replicas, m); found {
		return bus.ErrorFrame(m.ID, wire.NotHere, fmt.Sprintf("%s holds no replica of shard %d", node.Config.Name, s))
	}
	isCount := m.Kind == wire.Count || m.Kind == wire.CountBy
	if isCount && m.Survey != 0 && !shard.Vouches(node.Settled.Load(), m.Survey) { // rule R119
		return bus.ErrorFrame(m.ID, wire.Outdated, "the roles of some shard are changing")
	}
	inherits := m.Kind == wire.Write && m.Op == shard.EraseUser && m.Record.Email != ""
	if inherits && node.State.Load().Version < capability.InheritedErasures {
		return bus.ErrorFrame(m.ID, wire.Unsupported, "the cluster takes another's erasures once its upgrade is complete")
	}

	var err error
	switch m.Kind {
	case wire.Ping, wire.Echo, wire.Get, wire.Write:
	case wire.List, wire.Erasures:
		err = checkLimit(m)
	case wire.Search:
		err = cmp.Or(checkLimit(m), checkSearchSet(m))
	case wire.ListBy:
		err = cmp.Or(checkLimit(m), checkFilter(m))
	case wire.Count:
		err = checkShardCount(node, len(m.Set))
	case wire.CountBy:
		err = cmp.Or(checkShardCount(node, len(m.Set)), checkFilter(m))
	case wire.Changes:
		err = checkShardCount(node, len(m.Cursors))
	case wire.LeasePing, wire.Raft:
		err = checkControl(node, conn, m)
	default:
		err = checkReplication(conn, m)
	}

	return badRequest(m, err)
}

// badRequest returns the frame that rejects m because of err, or nil if err is nil.
func badRequest(m *wire.Message, err error) *wire.Message {
	if err == nil {
		return nil
	}

	return bus.ErrorFrame(m.ID, wire.BadRequest, err.Error())
}

// firstAbsentShard returns the first shard that a frame names and of which this node has no replica.
func firstAbsentShard(replicas *bus.Replicas, m *wire.Message) (s uint64, found bool) {
	if (isRequestForOneShard(m.Kind) && len(m.Set) == 0) || isReplication(m.Kind) {
		return m.Shard, !hasReplica(replicas, m.Shard)
	}

	for _, s := range m.Set {
		if !hasReplica(replicas, s) {
			return s, true
		}
	}
	for _, cursor := range m.Cursors {
		if !hasReplica(replicas, cursor.Shard) {
			return cursor.Shard, true
		}
	}

	return 0, false
}

func hasReplica(replicas *bus.Replicas, s uint64) bool {
	return s < uint64(len(replicas.ByShard)) && replicas.ByShard[s] != nil
}

func checkLimit(m *wire.Message) error {
	most := uint64(maxLimit)
	if len(m.Set) > 0 {
		most++ // to show that another page follows
	}
	if m.Limit < 1 || m.Limit > most {
		return fmt.Errorf("expected a limit of 1 to %d, found %d", most, m.Limit)
	}

	return nil
}

// checkSearchSet checks the shards of a search, if it names any besides Message.Shard.
func checkSearchSet(m *wire.Message) error {
	least := m.Shard
	for _, s := range m.Set {
		switch {
		case m.Selection.Index == "":
			return errors.New("only a search by an index can have a list of shards")
		case s < least:
			return fmt.Errorf("expected ascending shards from %d on, found %d", least, s)
		}
		least = s + 1
	}

	return nil
}

// checkShardCount bounds the work of a request that names n shards, which need not be distinct.
func checkShardCount(node *bus.Node, n int) error {
	if n > node.Layout.Shards {
		return fmt.Errorf("expected at most %d shards, found %d", node.Layout.Shards, n)
	}

	return nil
}

// checkFilter checks that an index can serve the filter of a list or a count.
func checkFilter(m *wire.Message) error {
	const indexed = shard.HasEmail | shard.HasGroup

	if m.Fields == 0 || m.Fields&^indexed != 0 {
		return fmt.Errorf("expected the filter fields 2 (email), 4 (group) or 6 (both), found %d", m.Fields)
	}
	if m.Fields&shard.HasEmail != 0 && m.Record.Email == "" {
		return errors.New("an empty email is not indexed")
	}

	return nil
}

// checkControl checks that a lease ping or a Raft message comes from another node.
func checkControl(node *bus.Node, conn *bus.Conn, m *wire.Message) error {
	if !isFromNode(conn) || conn.Peer == node.Self {
		return fmt.Errorf("frame kind %d is only valid between nodes", m.Kind)
	}

	return nil
}

// checkReplication checks that m is a well-formed replication frame from a node. Which node may send it depends on the
// view, so the replica checks that.
func checkReplication(conn *bus.Conn, m *wire.Message) error {
	if !isReplication(m.Kind) {
		return fmt.Errorf("frame kind %d is not a request", m.Kind)
	}
	if !isFromNode(conn) {
		return fmt.Errorf("the sender holds no replica of shard %d, so it may not send replication frames", m.Shard)
	}

	hasWrites := m.LSN > 0
	hasEpochs := len(m.History) > 0
	if m.Kind == wire.SnapEnd && hasWrites != hasEpochs {
		return errors.New("malformed last frame of a snapshot: it must list the log's epochs if its LSN is above 0, " +
			"and none if it is 0")
	}

	return nil
}

// isFromNode reports whether a node has dialled a connection, rather than a gateway or an application.
func isFromNode(conn *bus.Conn) bool { return conn.Peer >= 0 }

// isRequestForOneShard reports whether a kind of frame is a client's request for the shard in Message.Shard.
func isRequestForOneShard(kind wire.Kind) bool {
	switch kind {
	case wire.Get, wire.Write, wire.List, wire.ListBy, wire.Search, wire.Erasures:
		return true
	}

	return false
}

// isReplication reports whether a kind of frame is one that a leader sends to its backup, or that a witness receives.
// The responses to these are not: they arrive on connections that this node has dialled.
func isReplication(kind wire.Kind) bool {
	switch kind {
	case wire.Ask, wire.Append, wire.Applied, wire.Ages, wire.Scrub, wire.Witness, wire.Fetch,
		wire.SnapBegin, wire.SnapData, wire.SnapEvents, wire.SnapSum, wire.SnapEnd:
		return true
	}

	return false
}
