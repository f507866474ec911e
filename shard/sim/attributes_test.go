package sim

import (
	"encoding/json"
	"fmt"
	"maps"

	"tandem/shard"
	"tandem/shard/replica"
)

// wallStart is the wall time at which the nodes' clocks show 0, in ms since 1970.
const wallStart = 1_790_000_000_000

func (w *simWorld) hasAttributes() bool { return w.options.has(withAttributes | withEdits) }

// drawAttributes extends a client's write. It uses no randomness: count selects the variation. Each client patches keys
// of its own, so that a lost patch shows, and removes those of the next client.
func drawAttributes(c *shard.Change, client, count int) {
	switch {
	case c.Op == shard.Delete && count%2 == 0: // fewer deletes let attributes accumulate
		c.Op = shard.Update
	case c.Op == shard.Create && count%3 == 0:
		c.Op = shard.Replace
	}

	own := fmt.Sprintf(`"k%d":%d`, client, count)
	switch c.Op {
	case shard.Update:
		c.Fields |= shard.HasAttributes
		c.Attributes = []string{`{` + own + `}`, `{"n":{` + own + `}}`, fmt.Sprintf(`{"k%d":null,%s}`, client+1, own),
			`{` + own + `}`, `{"n":null}`, "", "null"}[count%7]
	case shard.Create, shard.Replace:
		c.Attributes = []string{`{` + own + `,"n":null}`, ""}[count%2]
	}

	if c.Op == shard.Replace && count%4 < 2 {
		c.Fields |= shard.HasCreated
		c.Created = int64(count % 4 * count) // unknown, or long ago
	}
}

// contentOf returns a user without its id, version and times, and with the keys of its attributes sorted.
func contentOf(u shard.Record) shard.Record {
	return shard.Record{Name: u.Name, Email: u.Email, Group: u.Group, Attributes: encodeObject(decodeJSON(u.Attributes))}
}

// afterChange returns a user's content after a create, an update or a replace. Like outcome, it shares no code with the
// replica.
func afterChange(c *shard.Change, u shard.Record) shard.Record {
	if c.Op != shard.Update {
		return contentOf(shard.Record{Name: c.Name, Email: c.Email, Group: c.Group, Attributes: c.Attributes})
	}

	if c.Fields&shard.HasName != 0 {
		u.Name = c.Name
	}
	if c.Fields&shard.HasEmail != 0 {
		u.Email = c.Email
	}
	if c.Fields&shard.HasGroup != 0 {
		u.Group = c.Group
	}
	if c.Attributes != "" {
		u.Attributes = encodeObject(mergePatch(decodeJSON(u.Attributes), decodeJSON(c.Attributes)))
	}
	u.Attributes, _ = afterEdits(c.Edits, u.Attributes)
	return contentOf(u)
}

// mergePatch is the algorithm of RFC 7396.
func mergePatch(target, patch any) any {
	changes, isObject := patch.(map[string]any)
	if !isObject {
		return patch
	}

	members, _ := target.(map[string]any)
	merged := map[string]any{}
	maps.Copy(merged, members)
	for name, change := range changes {
		if merged[name] = mergePatch(merged[name], change); change == nil {
			delete(merged, name)
		}
	}
	return merged
}

func decodeJSON(text string) (value any) {
	if text != "" && json.Unmarshal([]byte(text), &value) != nil {
		return map[string]any{"malformed": text}
	}
	return value
}

// encodeObject returns an object with sorted keys, or "" if it has no members.
func encodeObject(value any) string {
	if members, _ := value.(map[string]any); len(members) == 0 {
		return ""
	}
	text, _ := json.Marshal(value)
	return string(text)
}

// checkWrite checks the user that a write has left in the log, given the user before it.
func (w *simWorld) checkWrite(s int, c *shard.Change, before, after shard.Record) {
	want := shard.Record{}
	if c.Op != shard.Delete {
		want = afterChange(c, before)
	}

	created := before.Created
	switch {
	case c.Op == shard.Delete:
		created = 0
	case c.Op == shard.Replace && c.Fields&shard.HasCreated != 0:
		created = c.Created
	case before.ID == "":
		created = after.Updated
	}

	switch {
	case contentOf(after) != want:
		w.fail("shard %d: the write %+v changed %+v to %+v, want %+v", s, *c, before, after, want)
	case after.Created != created:
		w.fail("R67: shard %d: the write %+v changed %+v to %+v, want the creation time %d", s, *c, before, after, created)
	case c.Op != shard.Delete && before.Updated != 0 && after.Updated == 0:
		w.fail("R67: shard %d: the write at LSN %d has no time, although %+v had one", s, after.LSN, before)
	case before.Attributes != "" && c.Op == shard.Update && c.Attributes != "":
		w.counters["attributes: a patch is merged"]++
	case c.Op == shard.Replace:
		w.counters["attributes: a user is replaced"]++
	}
}

// checkTimes checks the times of the write that a leader has sequenced in a step, if any (rule R67).
func (w *simWorld) checkTimes(n *simNode, e *replica.Event, before, r *replica.State) {
	if e.Kind != replica.WriteAsked || e.Change.Op == shard.Reserve || r.Leading.Sequenced != before.Leading.Sequenced+1 {
		return
	}

	entry := &r.Leading.Newest[len(r.Leading.Newest)-1]
	user := shard.RecordOf(entry)
	if (entry.Result != shard.Deleted || user.Updated != 0) && user.Updated != e.Wall {
		w.fail("R67: node %d writes %+v at the time %d", n.number, user, e.Wall)
	}
}
