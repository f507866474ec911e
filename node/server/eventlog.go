package server

import (
	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
)

// eventLogStart decides whether a change feed request must read the event log, and returns the LSN after which to read.
// needed is false if reply, which the replica has built from its recent writes in memory, can be sent as it is.
func eventLogStart(node *bus.Node, origin shard.Origin, reply shard.Reply) (after uint64, needed bool) {
	if node.Retention.For == 0 || reply.Refusal != 0 {
		return 0, false
	}

	c := reply.Changes
	if origin == shard.FromOldest && c.From.LSN > 0 && len(c.History) > 0 {
		// Start where the epoch history begins, because older events cannot be verified against it.
		return c.History[0].LSN - 1, true
	}

	return c.From.LSN, c.State == shard.ChangesExpired
}

// openEventLog opens a scan of shard s for reading the events that follow the LSN after. If the replica has the write
// after+1, the scan waits until that write is in RocksDB. The caller must close the scan.
//
// usable is false if the replica is corrupt, or is neither the leader nor an in-sync backup and so may have been wiped.
// A missing event then does not prove that the change feed has a gap.
func openEventLog(node *bus.Node, replicas *bus.Replicas, s int, after uint64) (scanned bus.ShardScan, usable bool) {
	opened := make(chan bus.ShardScan, 1)
	replicas.ByShard[s].Scans <- bus.ScanRequest{Shard: s, MinLSN: after + 1, Opened: opened}
	scanned = <-opened

	complete := scanned.Leads || scanned.View.InSync && scanned.View.Backup == node.Self

	return scanned, complete && scanned.Corruption == ""
}

// withStoredEvents returns the replica's response c, with its entries replaced by events from the event log. It takes
// events only while they continue the requested position without a hole, are committed, and match the replica's epoch
// history (rule R52). If no event qualifies, c is returned unchanged: it then reports a gap, or has the oldest writes
// that are still in memory.
func withStoredEvents(c shard.Changes, origin shard.Origin, events []shard.Entry) *shard.Changes {
	from := c.From
	if origin == shard.FromOldest && len(events) > 0 && events[0].LSN <= from.LSN {
		from.LSN = events[0].LSN - 1
		from.Epoch = shard.EpochAt(c.History, from.LSN)
	}

	n := 0
	for n < len(events) && events[n].LSN <= c.Horizon.LSN && replica.Follows(c.History, from.LSN+uint64(n)+1, &events[n]) {
		n++
	}
	if n > 0 {
		c.State = shard.ChangesFound
		c.From = from
		c.Entries = events[:n]
	}

	return &c
}
