package sim

import (
	"fmt"
	"slices"

	"tandem/shard"
)

const (
	phoneField  = shard.AttributePrefix + "phone"
	loginsField = shard.AttributePrefix + "logins" + shard.Each
)

// simLogins has the elements that clients put into arrays.
var simLogins = []string{"a:1", "A:1", "b:1", "b:2", "c:1", "c:2", "d:1", "d:2", ""}

// drawLogins adds a phone and some logins, in any order and with repeats, to the attributes of a write.
func (w *simWorld) drawLogins(attributes string) string {
	logins := []any{}
	for range w.rng.IntN(4) {
		logins = append(logins, simLogins[w.rng.IntN(len(simLogins))])
	}

	added := map[string]any{"phone": fmt.Sprint(w.rng.IntN(8)), "logins": logins}
	switch w.rng.IntN(30) {
	case 0:
		added["logins"] = append(logins, true)
	case 1:
		added["logins"] = slices.Repeat(logins, shard.MaxElements)
	case 2, 3:
		added["logins"] = simLogins[0]
	}

	return encodeObject(mergePatch(decodeJSON(attributes), added))
}

// raceForValues lets all users ask at once for the same four fields, with a full array that each has in another order.
// In a healthy cluster, one must win within the latency budget. The later races are for stale reservations.
func (w *simWorld) raceForValues() {
	for _, op := range []shard.Op{shard.Create, shard.Create, shard.Replace} {
		var ids []string
		for _, users := range w.unique.users {
			ids = append(ids, users[:w.plan.keys]...)
		}
		for _, id := range ids {
			w.awaitWrite(w.operatorWrite(shard.Change{Op: shard.Delete, ID: id}))
		}

		var racers []*simOp
		for _, id := range ids[:2+w.rng.IntN(len(ids)-1)] {
			var logins []any
			for _, i := range w.rng.Perm(shard.MaxElements) {
				logins = append(logins, fmt.Sprint("raced:", i))
			}
			attributes := encodeObject(map[string]any{handleKey: "raced", "phone": "raced", "logins": logins})
			racers = append(racers, w.operatorWrite(shard.Change{Op: op, ID: id, Email: "raced@x", Attributes: attributes}))
		}
		for _, racer := range racers {
			w.awaitWrite(racer)
		}

		w.counters["unique: writes race for a full array"]++
		wins := func(r *simOp) bool {
			return r.reply.Result == shard.Created && r.respondedAt <= r.invoked+latencyBudget
		}
		if !slices.ContainsFunc(racers, wins) && w.failure == "" {
			w.fail("R105: none of %d racing writes has won in time%s", len(racers), stepsOf(racers[0].step.job))
		}
	}
}
