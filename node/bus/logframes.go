package bus

import (
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
)

// EntryOverhead is an upper bound on an entry's encoded size in bytes, excluding its strings.
const EntryOverhead = 90

// EntriesSize returns the sum of shard.ChangeSize over entries.
func EntriesSize(entries []shard.Entry) (size int) {
	for i := range entries {
		size += shard.ChangeSize(&entries[i])
	}
	return size
}

// RecordsSize returns an approximate upper bound on the encoded size of records, in bytes.
func RecordsSize(records []shard.Record) (size int) {
	for i := range records {
		size += EntryOverhead + len(records[i].ID) + shard.RecordText(&records[i])
	}
	return size
}

// NextAppend fills m with an append frame of up to wire.PageBytes, but at least one entry, and returns the remaining
// entries. It reuses m.Entries.
func NextAppend(m *wire.Message, s int, epoch, applied uint64, entries []shard.Entry) (rest []shard.Entry) {
	*m = wire.Message{Kind: wire.Append, Shard: uint64(s), Epoch: epoch, LSN: entries[0].LSN, Applied: applied,
		Entries: m.Entries[:0]}

	for i, size := 0, 0; i < len(entries); i++ {
		size += shard.ChangeSize(&entries[i])
		if i > 0 && size > wire.PageBytes {
			return entries[i:]
		}
		m.Entries = append(m.Entries, entries[i])
	}

	return nil
}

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
		size += shard.ChangeSize(&fx.Entries[i])
		if i > sent && size > wire.PageBytes {
			m.More = true
			return
		}
		m.Entries = append(m.Entries, fx.Entries[i])
	}
}

// maxHistoryEpochs is the max number of epochs in a frame's history.
const maxHistoryEpochs = 4000

// WireHistory returns a copy of a log's history for a frame, without the oldest epochs if there are too many.
func WireHistory(history []shard.Position) []shard.Position {
	return slices.Clone(history[max(0, len(history)-maxHistoryEpochs):])
}
