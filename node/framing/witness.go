package framing

import (
	"tandem/shard/replica"
	"tandem/wire"
)

// FillWitness fills m with the next frame of a SendToWitness effect. sent is the number of the effect's entries that
// earlier frames have carried. The frame takes up to wire.PageBytes of the remaining entries, but at least one if any
// remain. m.More is set if further frames must follow.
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
