package server

import (
	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/replica"
)

// eventLogStart returns the LSN after which to read the event log, and false if the replica's own response, which
// comes from its request-id window, is final.
func eventLogStart(node *bus.Node, origin shard.Origin, reply shard.Reply) (after uint64, needed bool) {
	if node.Retention.For == 0 || reply.Refusal != 0 {
		return 0, false
	}

	c := reply.Changes
	if origin == shard.FromOldest && c.From.LSN > 0 && len(c.History) > 0 {
		return c.History[0].LSN - 1, true // older events could not be checked against the history
	}

	return c.From.LSN, c.State == shard.ChangesExpired
}

// openEventLog opens a scan of shard s that has the write after an LSN, if the replica has it. The caller closes the
// scan. usable is false if the replica may have been wiped since it responded, so that a missing event proves no gap.
func openEventLog(node *bus.Node, replicas *bus.Replicas, s int, after uint64) (scanned bus.ShardScan, usable bool) {
	opened := make(chan bus.ShardScan, 1)
	replicas.ByShard[s].Scans <- bus.ScanRequest{Shard: s, MinLSN: after + 1, Opened: opened}
	scanned = <-opened

	complete := scanned.Leads || scanned.View.InSync && scanned.View.Backup == node.Self

	return scanned, complete && scanned.Corruption == ""
}

// withStoredEvents returns a replica's response, continued with events from its event log. It takes only those that
// follow the position directly and lie on the replica's history (rule R52). If there are none, the response stays as it
// is: a gap, or the oldest writes of the request-id window.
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
