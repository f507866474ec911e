package replica

import (
	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/shard/index"
	"tandem/shard/unique"
)

// writesUser reports whether an event asks to create, update, replace or delete a user.
func writesUser(e *Event) bool { return e.Kind == WriteAsked && shard.WritesUser(e.Change.Op) }

// onWrite decides the outcome of a new write on a serving leader, and gives it its place in the log. The rest of Step
// replicates it, and responds once it is stored.
func onWrite(r *State, e *Event, out []Effect) []Effect {
	if key := attributes.FirstOf(e.Change.Attributes, forbiddenKeys(e)); key != "" {
		return append(out, answer(e, shard.Reply{Result: shard.Forbidden, Field: key, Touched: 1}))
	}
	if e.Now > e.Deadline {
		return append(out, refuse(e, shard.Overdue, "deadline passed before the leader began the write"))
	}

	// Apply the change to the user's latest state.
	current, basedOn := latestRecord(r, e)
	unmet := shard.Weigh(e.Change.Match, e.Change.Unless, current)
	merged := attributes.Merge(baseOf(&e.Change, current.Attributes), patchOf(&e.Change))
	merged = attributes.Keep(merged, current.Attributes, keptKeys(e))
	result, record := decide(&e.Change, current, merged, unmet)

	// A rejected write changes nothing. But the rejection may be caused by a pending write, which could still be lost.
	// So the response waits until the pending write is applied (invariant I4).
	if shard.IsRejection(result) {
		holdBack(r, e, basedOn, shard.Reply{Result: result, Record: record, Touched: 1})
		return out
	}
	if rejection := checkTokens(r, e, unique.Gained(constraintsOf(e), &current, &record)); rejection != nil {
		holdBack(r, e, basedOn, *rejection)
		return out
	}

	// The write is valid. Add it to the log, unless the cluster or the shard cannot take it.
	if refusal, why := checkSupport(e, &record); refusal != 0 {
		return append(out, refuse(e, refusal, why))
	}
	if refusal, why := checkCapacity(r, isLarge(&record)); refusal != 0 {
		return append(out, refuse(e, refusal, why))
	}
	entry := newEntry(e, result, &current, &record)
	if e.IndexedFields != nil && result != shard.Created {
		entry.Replaced = index.Replaced(e.IndexedFields, &current, new(shard.RecordOf(&entry)), result)
	}
	remember(&r.Log.Window, sequence(r, e, &entry), nodesNeeded(r))

	return out
}

// newEntry returns the log entry, still without a position, of a write that turns the user current into record.
func newEntry(e *Event, result shard.Result, current, record *shard.Record) shard.Entry {
	entry := shard.Entry{Request: e.Change.Request, Result: result, ID: record.ID, Name: record.Name,
		Email: record.Email, Group: record.Group, Attributes: record.Attributes}
	entry.Created, entry.Updated = timesAfter(e, current, result)
	if e.Indexed && result != shard.Created { // index updates need the user's previous values (rule R54)
		entry.Before = shard.Before{Known: true, EmailHash: shard.EmailHash(current.Email), Group: current.Group}
	}

	return entry
}

// sequence gives an entry the next position in the log, and makes it a pending write of the event's caller. It
// returns the part of the log that it has added.
func sequence(r *State, e *Event, entry *shard.Entry) []shard.Entry {
	// Pending writes and effects hold pointers into Newest. So when Newest is full, allocate a new array instead of
	// overwriting the old one.
	if len(r.Leading.Newest) == cap(r.Leading.Newest) {
		r.Leading.Newest = make([]shard.Entry, 0, 2*len(r.Leading.Pending)+spareEntries)
		for i := range r.Leading.Pending {
			r.Leading.Newest = append(r.Leading.Newest, *r.Leading.Pending[i].Entry)
		}
	}

	r.Leading.Sequenced++
	entry.Epoch, entry.LSN = r.View.Epoch, r.Leading.Sequenced
	entry.Wall = e.Wall
	r.Leading.Newest = append(r.Leading.Newest, *entry)

	added := r.Leading.Newest[len(r.Leading.Newest)-1:]
	r.Leading.Pending = append(r.Leading.Pending, Pending{Entry: &added[0], Touched: nodesNeeded(r), Caller: e.Caller})

	return added
}

// onRetry handles a write whose request id is in the window. It gets the original response, once the original write is
// applied (rule R18).
func onRetry(r *State, e *Event, out []Effect) []Effect {
	// A comparison with the original write would confirm a guess at a private value.
	if key := attributes.FirstOf(e.Change.Attributes, forbiddenKeys(e)); key != "" {
		return append(out, refuse(e, shard.Unavailable, "the attribute "+key+" has become private"))
	}

	done, text := findRequest(&r.Log.Window, e.Change.Request)
	original := entryOf(done, text)
	merged := attributes.Merge(baseOf(&e.Change, original.Attributes), patchOf(&e.Change))
	merged = attributes.Keep(merged, original.Attributes, keptKeys(e))
	holdBack(r, e, done.LSN, replyToRetry(&e.Change, &original, merged, int(done.Touched)))

	return out
}

// replyToRetry returns the response to a change that has the same request id as an earlier write, original. If the
// change asks for what the earlier write did, it is a retry and gets the same result. Otherwise the result is
// shard.Reused (rule R18). merged is the original's attributes after the change, which has no further effect when
// it is applied again.
func replyToRetry(c *shard.Change, original *shard.Entry, merged string, touched int) shard.Reply {
	same := original.Result == resultOf(c.Op, original.Result != shard.Created) && original.ID == c.ID &&
		(!setsField(c, shard.HasName) || original.Name == c.Name) &&
		(!setsField(c, shard.HasEmail) || original.Email == c.Email) &&
		(!setsField(c, shard.HasGroup) || original.Group == c.Group) &&
		(!setsCreated(c) || original.Created == c.Created) &&
		original.Attributes == merged
	if !same {
		return shard.Reply{Result: shard.Reused, Touched: 1}
	}

	return shard.Reply{Result: original.Result, Touched: touched, Record: shard.RecordOf(original)}
}

// resultOf returns the result of an operation that succeeds. existed says whether the user existed before.
func resultOf(op shard.Op, existed bool) shard.Result {
	switch {
	case op != shard.Replace:
		return shard.SuccessOf(op)
	case existed:
		return shard.Updated
	}

	return shard.Created
}

func setsWholeUser(c *shard.Change) bool { return c.Op == shard.Create || c.Op == shard.Replace }

func setsCreated(c *shard.Change) bool {
	return c.Op == shard.Replace && c.Fields&shard.HasCreated != 0
}

// setsField reports whether a change sets a field of the user.
func setsField(c *shard.Change, field uint8) bool {
	return setsWholeUser(c) || c.Op == shard.Update && c.Fields&field != 0
}

// baseOf returns the attributes to which a change applies its patch, if it has one.
func baseOf(c *shard.Change, current string) string {
	if setsWholeUser(c) {
		return c.Attributes
	}

	return current
}

// patchOf returns the merge patch of an update, or "" if the change has none.
func patchOf(c *shard.Change) string {
	if c.Op == shard.Update && c.Fields&shard.HasAttributes != 0 {
		return c.Attributes
	}

	return ""
}

// timesAfter returns when a user was created and last updated, after a write with the given result. A time that was not
// recorded stays unknown (rule R67).
func timesAfter(e *Event, current *shard.Record, result shard.Result) (created, updated int64) {
	// If the user has times, the protocol version is active, even if this node has not learned that yet.
	if result == shard.Deleted || !e.Features.Attributes && !shard.IsExtended(current) {
		return 0, 0
	}

	switch {
	case setsCreated(&e.Change):
		return e.Change.Created, e.Wall
	case result == shard.Created:
		return e.Wall, e.Wall
	}

	return current.Created, e.Wall
}

// latestRecord returns the state of the user that a write targets, including all writes that were sequenced before it
// (invariant I3). The record's id is empty if the user does not exist. lsn is the LSN of the write that the state comes
// from, or 0 if the state comes from the lookup in the event.
func latestRecord(r *State, e *Event) (current shard.Record, lsn uint64) {
	var last *shard.Entry
	for i := len(r.Leading.Pending) - 1; i >= 0; i-- {
		if entry := r.Leading.Pending[i].Entry; entry.ID == e.Change.ID {
			last = entry
			break
		}
	}

	// If the user was read from a file, the read missed any writes that were made while it ran. Look for those in the
	// request-id window (rule R26).
	if last == nil && e.Began > 0 {
		for done, text := range newestFirst(r.Log.Window.Chunks) {
			if done.LSN <= e.Seen {
				break
			}
			if string(text[done.IDAt:done.NameAt]) == e.Change.ID {
				last = new(entryOf(done, text))
				break
			}
		}
	}

	switch {
	case last != nil && last.Result == shard.Deleted:
		return shard.Record{}, last.LSN
	case last != nil:
		return shard.RecordOf(last), last.LSN
	case !e.Exists:
		return shard.Record{}, 0
	}

	return e.Current, 0
}

// decide applies a change to the current record, whose id is empty if the user does not exist. It returns the result
// and the new record, without its position and times. merged is the user's attributes after the change. If the
// change is rejected, the record is the current one, or just the id for shard.Missing. An unmet precondition takes
// precedence over other failures (RFC 9110, section 13.2.1).
func decide(c *shard.Change, current shard.Record, merged string, unmet shard.Unmet) (shard.Result, shard.Record) {
	exists := current.ID != ""

	switch {
	case unmet != 0:
		return shard.Mismatch, current
	case c.Op == shard.Create && exists:
		return shard.Exists, current
	case !exists && (!setsWholeUser(c) || shard.IsLegacyID(c.ID)): // a user with such an id cannot be created
		return shard.Missing, shard.Record{ID: c.ID}
	case c.Op == shard.Delete:
		return shard.Deleted, shard.Record{ID: c.ID}
	}

	next := shard.Record{ID: c.ID, Name: current.Name, Email: current.Email, Group: current.Group, Attributes: merged}
	if setsField(c, shard.HasName) {
		next.Name = c.Name
	}
	if setsField(c, shard.HasEmail) {
		next.Email = c.Email
	}
	if setsField(c, shard.HasGroup) {
		next.Group = c.Group
	}

	// An update carries only some fields, so only the leader can check the resulting size. A user that was migrated
	// from an earlier release may already exceed shard.MaxText. Such a user may keep its size, but not grow.
	if shard.RecordText(&next) > max(shard.MaxText, shard.RecordText(&current)) {
		return shard.Oversized, current
	}

	return resultOf(c.Op, exists), next
}

// checkSupport returns why the cluster or the client is not ready for a write that results in record, or 0 if both are.
func checkSupport(e *Event, record *shard.Record) (shard.Refusal, string) {
	switch {
	case e.Cluster != nil && e.Cluster.Founding:
		return shard.Busy, "the new cluster is creating its unique constraints"
	case e.Change.Fields&shard.OldClient != 0 && record.Attributes != "": // rule R66
		return shard.Unsupported, shard.HiddenAttributes(record.ID)
	}

	return 0, ""
}

// checkCapacity returns why the leader cannot take another write now, or 0 if it can (invariant I6).
func checkCapacity(r *State, large bool) (shard.Refusal, string) {
	switch {
	case r.Log.DiskError != "":
		return shard.DiskError, r.Log.DiskError
	case r.Leading.BackupError != "":
		return shard.DiskError, r.Leading.BackupError
	case len(r.Leading.Pending) >= MaxPending, large && pendingText(r) >= maxPendingText:
		return shard.Busy, "too many pending writes in the shard"
	case isFull(&r.Log.Window, large):
		return shard.Busy, "the shard's request-id window is full: it has no memory left to remember the last 10 s of " +
			"writes for safe retries"
	}

	return 0, ""
}

// pendingText returns the total bytes of the names, emails and attributes in the pending writes.
func pendingText(r *State) (bytes int) {
	for _, p := range r.Leading.Pending {
		bytes += shard.EntryText(p.Entry)
	}

	return bytes
}

// nodesNeeded returns how many nodes must store a write that enters the log now.
func nodesNeeded(r *State) int {
	if r.View.Leader == r.Self && shard.Alone(r.View) && !r.Repair.AckRequired {
		return 1
	}

	return 2
}
