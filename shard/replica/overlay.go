package replica

import (
	"slices"

	"tandem/shard"
)

// Unwritten returns a user as this node has stored it, if RocksDB may lack that; else known is false, and RocksDB has
// it. It is asked before RocksDB is read (rule R1).
func Unwritten(r *State, id string) (current shard.Record, exists, known bool) {
	n := r.Log.Overlay.Newest[id]
	if n == nil {
		return shard.Record{}, false, false
	}
	if n.Result == shard.Deleted {
		return shard.Record{}, false, true
	}
	return recordOf(n), true, true
}

// ScanFrom returns the LSN that RocksDB must have before a scan is opened that is asked for now: what was stored by
// then shows in it.
func ScanFrom(r *State) uint64 { return r.Log.Applied }

// LacksForScan tells whether a scan must wait that was asked for when ScanFrom was from. It need not when all was
// dropped since: then it is refused.
func LacksForScan(r *State, from uint64) bool {
	return r.Log.Overlay.Written < from && from <= r.Log.Applied
}

// noteSubmitted keeps what is handed to the disk until RocksDB has it.
func noteSubmitted(o Overlay, entries []shard.Entry) Overlay {
	o.Storing = append(o.Storing, entries)
	return o
}

// showStored lets what the disk has stored up to applied be read.
func showStored(o Overlay, applied uint64) Overlay {
	for len(o.Storing) > 0 && o.Storing[0][0].LSN <= applied {
		entries := o.Storing[0]
		n := 0
		for n < len(entries) && entries[n].LSN <= applied {
			if o.Newest == nil {
				o.Newest = map[string]*shard.Entry{}
			}
			o.Newest[entries[n].ID] = &entries[n]
			n++
		}
		o.Stored = append(o.Stored, entries[:n])
		if o.Storing[0] = entries[n:]; n == len(entries) {
			o.Storing = slices.Delete(o.Storing, 0, 1)
		}
	}
	return o
}

// dropWritten forgets what RocksDB has, which is all up to written. While a wipe is under way that is of what was there
// before.
func dropWritten(o Overlay, written uint64, wiping int) Overlay {
	if written <= o.Written || wiping > 0 {
		return o
	}
	o.Written = written
	for len(o.Stored) > 0 && o.Stored[0][0].LSN <= o.Written {
		entries := o.Stored[0]
		n := 0
		for n < len(entries) && entries[n].LSN <= o.Written {
			if o.Newest[entries[n].ID] == &entries[n] {
				delete(o.Newest, entries[n].ID)
			}
			n++
		}
		if o.Stored[0] = entries[n:]; n == len(entries) {
			o.Stored[0], o.Stored = nil, o.Stored[1:]
		}
	}
	return o
}
