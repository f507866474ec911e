package admin

import (
	"slices"

	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// minSpeedSample is how many seconds the transfer of a snapshot must have run before the time estimate uses its
// measured speed instead of the default speed.
const minSpeedSample = 3

// describeOperation adds progress and estimates to an operation.
func describeOperation(o *textapi.Operation, facts map[int]shardFacts) *api.NodeOperation {
	described := &api.NodeOperation{Kind: o.Kind, Cancelled: o.Cancelled, Joining: o.Joining, Leaving: o.Leaving,
		MovesDone: max(o.Replicas-len(o.Moves), 0), MovesLeft: len(o.Moves), Moves: []api.ReplicaMove{},
		Waiting: o.Waiting, Healing: o.Healing}

	var left, speed float64 // the bytes left to copy, and bytes per second
	for _, m := range o.Moves {
		f := facts[m.Shard]
		move := api.ReplicaMove{Shard: m.Shard, From: m.From, To: m.To, Bytes: f.bytes}
		if m.Active {
			move.Phase = "connecting"
		}
		if p := f.move; m.Active && p != nil && p.To == m.To {
			move.Phase = p.Phase
			move.Done = fractionDone(p)
			if p.Phase == "snapshot" && p.Stalled == "" && p.Seconds >= minSpeedSample {
				speed = move.Done * float64(f.bytes) / p.Seconds
			}
		}

		described.Moves = append(described.Moves, move)
		described.ReplicasLeft += 1 - move.Done
		left += (1 - move.Done) * float64(f.bytes)
	}

	// Count repairs as remaining work too, except those of replicas that a move replaces.
	var sizes []uint64
	for s := range len(facts) {
		f := facts[s]
		replaces := func(m textapi.Move) bool { return m.Shard == s && m.From == f.lagging }
		if f.lagging != "" && !slices.ContainsFunc(o.Moves, replaces) {
			remaining := 1 - fractionRepaired(f.repair)
			described.Repairs++
			described.ReplicasLeft += remaining
			left += remaining * float64(f.bytes)
		}
		if f.sized {
			sizes = append(sizes, f.bytes)
		}
	}

	// The cluster state does not list finished moves, so estimate their bytes from the median shard size. Ids are
	// hashed, so all shards are about equally large, but a single write adds a whole memtable block to a small one.
	if len(sizes) > 0 {
		slices.Sort(sizes)
		copied := max(float64(o.Replicas)-described.ReplicasLeft, 0)
		described.BytesDone = uint64(copied * float64(sizes[len(sizes)/2]))
	}
	described.BytesLeft = uint64(left)
	described.SecondsLeft = shard.MoveSeconds(described.MovesLeft, described.BytesLeft, speed)

	return described
}

// fractionDone returns how much of a shard the receiving node has stored, from 0 to 1.
func fractionDone(p *textapi.Progress) float64 {
	switch p.Phase {
	case "snapshot":
		return float64(p.SentUsers) / float64(max(p.Users, p.SentUsers, 1))
	case "log":
		return 1 - float64(p.Lag)/float64(max(p.Users, p.Lag, 1))
	case "cutover":
		return 1
	}

	return 0
}
