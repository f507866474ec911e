package walk

import (
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
	"tandem/wire"
)

// StartErasures is like StartPage, for the erasures after the position in m. It counts no users.
func StartErasures(_ shard.Layout, _ *bus.ShardScan, m *wire.Message) (users uint64, cursor Cursor, err error) {
	last := shard.AppendKey(nil, 0, shard.ErasureID(shard.Position{Epoch: m.Epoch, LSN: m.LSN}))

	return 0, Cursor{Remaining: m.Limit, next: append(last, 0)}, nil
}

// ReadErasures is like ReadPage, for erasures. They are so small that the longest list fits in one page.
func ReadErasures(scan store.Scan, cursor Cursor, _ int) ([]shard.Record, Cursor, error) {
	var records []shard.Record

	w := store.WalkKind(scan, cursor.next)
	for uint64(len(records)) < cursor.Remaining && store.Advance(&w) {
		erasure, err := store.DecodeValue(w.Value)
		if err != nil {
			return nil, Cursor{}, err
		}
		if id, _ := shard.ReservationKeyID(w.Key); shard.IsErasure(id) {
			records = append(records, erasure)
		}
	}

	return records, Cursor{}, w.Err
}
