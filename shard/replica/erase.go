package replica

import (
	"fmt"

	"tandem/internal/capability"
	"tandem/shard"
)

var erasuresInactive = fmt.Sprintf("an erasure needs protocol version %d, which this cluster activates ten minutes "+
	"after its last node was upgraded", capability.Erasures)

// onErase sequences an erasure, or rejects it while the user exists (rule R115). A repeated request only adds another
// erasure, so it needs no request id.
func onErase(r *State, e *Event, out []Effect) []Effect {
	if current, basedOn := latestRecord(r, e); current.ID != "" {
		holdBack(r, e, basedOn, shard.Reply{Result: shard.Exists, Touched: 1})
		return out
	}

	id := shard.ErasureID(shard.Position{Epoch: r.View.Epoch, LSN: r.Leading.Sequenced + 1})

	return sequenceHidden(r, e, &shard.Entry{Result: shard.Created, ID: id, Name: shard.ErasureHash(e.Change.ID)}, out)
}
