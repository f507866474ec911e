package startup

import (
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard"
)

// recordStart increments and saves the store's start number, which identifies this run of the process.
func recordStart(wiring *bus.Wiring) (err error) {
	wiring.Start, wiring.FormerStarts, err = store.RecordStart(wiring.DB, wiring.Handshake.Nonce)

	return err
}

// resumeClock continues the cluster's clock from the reading that the previous process has saved (rule R118).
func resumeClock(wiring *bus.Wiring) {
	saved, err := store.ReadClock(wiring.Config.Data)
	if err != nil {
		wiring.Log.Warn("cannot read the saved reading of the cluster's clock; relying on the other nodes", "error", err)
	}

	reading := shard.ResumeClock(saved, host.Clock(), time.Now().UnixNano())
	bus.HearClock(wiring.Cluster.Ahead, reading)
}

// mayBeRetried reports whether a write that was stored with some stamp must still be in the request-id window. A stamp
// is a reading of the cluster's clock, and may be later than the saved one, so the clock hears it. Before data
// format 11, stamps were on the boot-time clock.
func mayBeRetried(wiring *bus.Wiring, stamp int64) bool {
	if stamp < shard.ClockOrigin-shard.RememberFor {
		return bus.InRequestWindow(stamp, host.Clock())
	}
	bus.HearClock(wiring.Cluster.Ahead, stamp)

	return stamp > bus.ClusterClock(&wiring.Node)-shard.RememberFor
}
