package fault

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/rig"
)

// Trial kinds that stop a process or cut the network.
const (
	trialKill    = "kill"    // SIGKILL, then a restart
	trialTerm    = "term"    // SIGTERM, then a restart
	trialPause   = "pause"   // SIGSTOP, then SIGCONT
	trialCut     = "cut"     // partition between a node and its peers
	trialOneWay  = "oneway"  // the node receives from its peers, but cannot send to them
	trialGateway = "gateway" // partition between a node and the gateway
	trialAll     = "all"     // SIGKILL to all nodes, then restarts in random order
)

// KindNone injects no fault, so that a condition is tried by itself.
const KindNone = "none"

// KindHalfway kills the gateway in the middle of writes that take several steps. A node is paused for HalfwayPause
// first, so that such writes wait for it.
const KindHalfway = "halfway"

// HalfwayPause is below a lease, after which the waiting writes would go on without the paused node.
const HalfwayPause = 80 * time.Millisecond

// Trial kinds in which one node's disk fails. Each kind leaves every shard with an intact replica.
const (
	trialFlipLog      = "disk-flip-wal"
	trialFlipTable    = "disk-flip-sst"
	trialFlipManifest = "disk-flip-manifest"
	trialFlipCurrent  = "disk-flip-current"
	trialFlipOptions  = "disk-flip-options"
	trialReadError    = "disk-eio-read"
	trialWriteError   = "disk-eio-write"
	trialSyncError    = "disk-eio-sync"
	trialShort        = "disk-short-write"
	trialFull         = "disk-full"
	trialOldCopy      = "disk-old-copy"
	trialTorn         = "disk-torn"
	trialIdleHang     = "disk-idle-hang"
)

// Trial kinds that damage a shard's only current replica (its sole copy): the disk of a leader fails while its backup
// is down and out of date. The node must report any loss, and the cluster must not serve stale data.
const (
	trialLoneLog      = "disk-lone-wal"
	trialLoneTable    = "disk-lone-sst"
	trialLoneManifest = "disk-lone-manifest"
	trialLoneCurrent  = "disk-lone-current"
	trialLoneCopy     = "disk-lone-copy"
	trialLoneTorn     = "disk-lone-torn"
)

// Trial kinds in which a disk is slow, or hangs for a while.
const (
	trialSlowRead = "slow-read"
	trialSlowSync = "slow-sync"
	trialHangRead = "hang-read"
	trialHangSync = "hang-sync"
	trialLagSync  = "lag-sync" // delays syncs like slow-sync, but always enough to require a failover
)

// diskKinds lists the disk trial kinds in the order in which ExpandKinds returns them.
var diskKinds = []string{
	trialFlipLog, trialFlipTable, trialFlipManifest, trialFlipCurrent, trialFlipOptions,
	trialReadError, trialWriteError, trialSyncError, trialShort, trialFull, trialOldCopy, trialTorn, trialIdleHang,
	trialLoneLog, trialLoneTable, trialLoneManifest, trialLoneCurrent, trialLoneCopy, trialLoneTorn,
	trialSlowRead, trialSlowSync, trialHangRead, trialHangSync, trialLagSync,
}

// flippedFiles maps each bit-flip kind to the type of file that it corrupts.
var flippedFiles = map[string]string{
	trialFlipLog:      cluster.FileLog,
	trialFlipTable:    cluster.FileTable,
	trialFlipManifest: cluster.FileManifest,
	trialFlipCurrent:  cluster.FileCurrent,
	trialFlipOptions:  cluster.FileOptions,
	trialLoneLog:      cluster.FileLog,
	trialLoneTable:    cluster.FileTable,
	trialLoneManifest: cluster.FileManifest,
	trialLoneCurrent:  cluster.FileCurrent,
}

// IsDisk reports whether a trial kind injects a fault into one node's disk.
func IsDisk(kind string) bool { return slices.Contains(diskKinds, kind) }

// IsSoleCopy reports whether a trial kind corrupts the only current replica of a shard.
func IsSoleCopy(kind string) bool { return strings.HasPrefix(kind, "disk-lone-") }

// durationRange returns the bounds of a fault's duration, or zeros if the kind is unknown.
func durationRange(kind string) (shortest, longest time.Duration) {
	switch kind {
	case trialKill, trialTerm, trialCut, trialOneWay:
		return 50 * time.Millisecond, 1500 * time.Millisecond
	case trialPause, trialAll:
		return 20 * time.Millisecond, time.Second
	case trialGateway, KindHalfway:
		return 50 * time.Millisecond, time.Second
	case KindNone:
		return 4 * time.Second, 5 * time.Second
	case KindNoisy:
		return 10 * time.Second, 12 * time.Second
	case KindNoisyStall:
		return 2 * time.Second, 3 * time.Second
	// For these kinds, the duration is how long the backup is unavailable before the second fault.
	case trialDoubleStall, trialDoubleWipe, trialDoubleWitness:
		return 100 * time.Millisecond, 400 * time.Millisecond
	case trialIdleHang: // long enough for the gateway to reconnect and write
		return 2 * time.Second, 3 * time.Second
	}

	switch {
	case !IsDisk(kind):
		return 0, 0
	case IsSoleCopy(kind):
		return time.Second, 2 * time.Second
	}

	return 300 * time.Millisecond, 2 * time.Second
}

// ExpandKinds replaces each group name by the kinds of trial in the group. A group name is a prefix of kind names that
// ends before a hyphen, such as disk or disk-flip. As an exception, the group disk excludes the disk-lone-* kinds.
func ExpandKinds(names []string) ([]string, error) {
	kinds := []string{}
	for _, name := range names {
		if _, longest := durationRange(name); longest > 0 {
			kinds = append(kinds, name)
			continue
		}

		before := len(kinds)
		withSoleCopy := strings.HasPrefix(name, "disk-lone")
		for _, kind := range slices.Concat(diskKinds, doubleKinds) {
			if strings.HasPrefix(kind, name+"-") && (withSoleCopy || !IsSoleCopy(kind)) {
				kinds = append(kinds, kind)
			}
		}
		if len(kinds) == before {
			return nil, fmt.Errorf("%w: --kinds: expected kill, term, pause, cut, oneway, gateway, halfway, all, "+
				"none, noisy, noisy-stall, or %s, or a group of these such as disk, disk-flip or disk-lone, found %q",
				rig.ErrSettings, strings.Join(slices.Concat(doubleKinds, diskKinds), ", "), name)
		}
	}

	return kinds, nil
}
