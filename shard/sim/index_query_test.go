package sim

import (
	"maps"
	"slices"
	"strings"

	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
)

// unindexed is the reason with which a node refuses a query if the index is not enabled there, or not built yet.
const unindexed = "the index does not exist or is being built"

// simEmails has few emails, so that users share them. Some differ only in case, and the last two have the same hash.
var simEmails = []string{"", "ada@x", "Ada@X", "bob@x", "BOB@x", "034786@x", "116437@x"}

// drawIndexed gives a request an email and a group that other users have too, and most counts and lists a filter.
func (w *simWorld) drawIndexed(op *simOp) {
	op.change.Email, op.change.Group = simEmails[w.rng.IntN(len(simEmails))], int64(w.rng.IntN(4)-1)
	if op.kind < opCount || w.chance(15) {
		return
	}

	fields := []uint8{shard.HasEmail, shard.HasEmail, shard.HasGroup, shard.HasGroup, shard.HasEmail | shard.HasGroup}
	op.filter = shard.Filter{Fields: fields[w.rng.IntN(len(fields))], Email: simEmails[1+w.rng.IntN(len(simEmails)-1)],
		Group: op.change.Group}
	op.offset /= 2 // few users match
}

// selected returns the users that a filter selects. It does not use shard.Matches, so that it does not share its bugs.
func selected(f shard.Filter, users map[string]shard.Record) map[string]shard.Record {
	if f.Fields == 0 {
		return users
	}

	users = maps.Clone(users)
	maps.DeleteFunc(users, func(_ string, u shard.Record) bool {
		return f.Fields&shard.HasEmail != 0 && !strings.EqualFold(u.Email, f.Email) ||
			f.Fields&shard.HasGroup != 0 && u.Group != f.Group
	})

	return users
}

// simScan is a read view of RocksDB, with the replica's state at the moment when it was opened.
type simScan struct {
	users     map[string]shard.Record
	indexes   simIndexes
	state     index.State
	unapplied [][]shard.Entry // shared with the replica, as on a real node
	noMatch   bool            // neither the index nor the unapplied entries have the email
}

// query serves a filtered count or list as a real node does. A query by email first checks cheaply whether the shard
// may have the email, and reads the users only if so.
func (w *simWorld) query(n *simNode, t *simAttempt) {
	op, i := t.op, shard.IndexFor(&t.op.filter)
	if !index.Has(n.enabled.Set, i) {
		w.counters["index: a query finds no index"]++
		w.reply(n, t, shard.Reply{Refusal: shard.Unavailable, Reason: unindexed})
		return
	}

	respond := func(scan *simScan) {
		rows, count := scan.find(&op.filter)
		rows = rows[min(int(op.offset), len(rows)):]
		t.page, t.users = rows[:min(len(rows), int(op.limit))], count
		w.counters["index: query by "+shard.IndexNames[i]]++
		w.reply(n, t, shard.Reply{Users: count})
	}

	w.scanIndex(n, t, func(scan *simScan) {
		if scan.noMatch {
			w.counters["index: a probe rules an email out"]++
			scan = &simScan{}
		}
		respond(scan)
	})
}

// scanIndex opens a scan for a query and, in the same loop iteration, asks the replica whether the scan may be served.
// If so it calls read, and otherwise it refuses the attempt. A query by group first waits for RocksDB to catch up; a
// query by email does not (rule R56).
func (w *simWorld) scanIndex(n *simNode, t *simAttempt, read func(*simScan)) {
	s, i := t.op.shard, shard.IndexFor(&t.op.filter)
	from := uint64(0)
	if i == shard.GroupIndex {
		from = replica.ScanFrom(n.replicas[s])
	}

	open := func() {
		w.detectCorruption(n, s)
		scan := &simScan{users: maps.Clone(n.tables[s].records), indexes: n.tables[s].indexes.clone(), state: n.indexes[s]}
		e := &replica.Event{Kind: replica.PageAsked, Shard: s}
		if i == shard.EmailIndex {
			scan.unapplied, e.EmailHash = replica.Unapplied(n.replicas[s]), shard.EmailHash(t.op.filter.Email)
			scan.noMatch = !replica.MayHaveUnapplied(n.replicas[s], t.op.filter.Email) &&
				len(scan.named(shard.EmailIndex, int64(e.EmailHash))) == 0
		}

		e.Caller = &simCallback{func(reply shard.Reply) {
			if reply.Refusal == 0 {
				w.searchFields(n, s, scan)
			}

			switch {
			case reply.Refusal != 0:
				w.reply(n, t, reply)
			case !index.Has(scan.state.Ready, i):
				w.counters["index: a query finds it being built"]++
				w.reply(n, t, shard.Reply{Refusal: shard.Unavailable, Reason: unindexed})
			default:
				w.checkServedIndex(n, s, i, scan)
				w.on(n, w.delay(min(w.plan.read, 10*ms)), func() { read(scan) })
			}
		}}
		w.step(n, e)
	}
	w.whenScannable(n, s, from, func() { w.inLoop(n, open) })
}

// checkServedIndex checks that a scan from which a query is served has the whole index, and that it is right.
func (w *simWorld) checkServedIndex(n *simNode, s int, i shard.Index, scan *simScan) {
	if got := scan.indexes.built.Progress[i]; got != index.Complete {
		w.fail("node %d shard %d: the %s index serves a query, but RocksDB has only %d buckets of it", n.number, s,
			index.NameOf(&scan.state.Fields, i), got)
	}
	if problem := w.indexProblem(scan.indexes, scan.users); problem != "" {
		w.fail("node %d shard %d, in the scan of a query: %s", n.number, s, problem)
	}
}

// named returns the users for which an index has a record with the given value.
func (scan *simScan) named(i shard.Index, value int64) map[string]shard.Record {
	users := map[string]shard.Record{}
	for record := range scan.indexes.records {
		if record.index == i && record.value == value {
			users[record.id] = scan.users[record.id]
		}
	}

	return users
}

// find returns the users that a filter selects, in list order, and the count that the node reports.
func (scan *simScan) find(f *shard.Filter) (rows []shard.Record, count uint64) {
	if shard.IndexFor(f) == shard.GroupIndex {
		return inOrder(scan.named(shard.GroupIndex, f.Group)), uint64(scan.indexes.counts[f.Group])
	}

	users := scan.named(shard.EmailIndex, int64(shard.EmailHash(f.Email)))
	replaced, recent := replica.Overlaid(slices.Concat(scan.unapplied...))
	maps.DeleteFunc(users, func(id string, _ shard.Record) bool { return replaced[id] })
	for _, u := range recent {
		users[u.ID] = u
	}
	maps.DeleteFunc(users, func(_ string, u shard.Record) bool { return !shard.Matches(f, u.Email, u.Group) })

	return inOrder(users), uint64(len(users))
}
