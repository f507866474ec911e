package healing

import "time"

// Timing says how long healing waits, in ns.
type Timing struct {
	After   int64 // how long a node may be silent or out of sync; space.Forever turns healing off
	Alone   int64 // limits After if one of the node's shards is on one disk
	Pressed int64 // limits After if a shard is down, or its witness is about to give up; it still outlasts a restart

	Back  int64 // how long a node that has returned must be well before it gets its replicas back
	Stall int64 // how long a repair may go without advancing, even beyond After
	Brief int64 // how long a replica may be out of sync, or a shard blocked, before it gets any attention
}

// TimingOf returns the timing for a value of --heal-after.
func TimingOf(after int64) Timing {
	return Timing{
		After:   after,
		Alone:   int64(2 * time.Minute),
		Pressed: int64(5 * time.Second),
		Back:    min(after, int64(10*time.Minute)),
		Stall:   min(after, int64(time.Minute)),
		Brief:   min(after/2, int64(5*time.Second)),
	}
}
