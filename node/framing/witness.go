package framing

import (
	"tandem/shard/replica"
	"tandem/wire"
)

// FillWitness fills m with the witness frame of a SendToWitness effect that follows the first sent entries. It takes up
// to wire.PageBytes of entries, but at least one if there is any, and sets m.More if some remain.
func FillWitness(m *wire.Message, s int, fx *replica.Effect, sent int) {
	*m = wire.Message{Kind: wire.Witness, Shard: uint64(s), Epoch: fx.Epoch, LSN: fx.LSN + uint64(sent),
		Applied: fx.Applied, Entries: m.Entries[:0]}
	if sent == 0 {
		m.LastEpoch = fx.LastEpoch
	}

	for i, size := sent, 0; i < len(fx.Entries); i++ {
		size += EntrySize(&fx.Entries[i])
		if i > sent && size > wire.PageBytes {
			m.More = true
			return
		}
		m.Entries = append(m.Entries, wire.Entry(fx.Entries[i]))
	}
}
