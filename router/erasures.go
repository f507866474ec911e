package router

import (
	"fmt"

	"tandem/shard"
	"tandem/wire"
)

// ReadErasures returns at most limit erasures of shard s that are later than a position, from either replica. Each has
// its hash as its name.
func ReadErasures(router *Router, s int, after shard.Position, limit int) (erasures []shard.Record, err error) {
	view := router.Views.Load().Views[s]
	m := &wire.Message{Kind: wire.Erasures, Shard: uint64(s), Epoch: after.Epoch, LSN: after.LSN, Limit: uint64(limit)}

	for _, node := range []int{view.Leader, view.Backup} {
		got := awaitEach(sendFrames(router, []NodeFrame{{node: node, message: m}}), feedPageTimeout)[0]
		if err = got.err; err == nil {
			return got.message.Records, nil
		}
	}

	return nil, fmt.Errorf("cannot read the erasures of shard %d: %w", s, err)
}
