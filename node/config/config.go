package config

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/alecthomas/kong"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/wire/certs"
	"tandem/wire/proc"
)

// Config is what a node is told by flags, or by TANDEM_… in its environment.
type Config struct {
	Name              string           `help:"Name of this node; one of those in --nodes." placeholder:"db-0"`
	Listen            string           `help:"Address for the wire protocol and lines of text." default:"127.0.0.1:7400"`
	Data              string           `help:"Folder of this node's data; made if it is missing." default:"data"`
	Nodes             string           `help:"All nodes in ring order, name=host:port, separated by commas; the same on every node." placeholder:"db-0=host:port,…"`
	Cluster           string           `help:"Name of the cluster; kept in the data folder and checked on every connection." default:"tandem"`
	Shards            int              `help:"Number of shards; fixed when the cluster is first started." default:"24"`
	CacheMB           uint64           `name:"cache-mb" help:"Block cache of RocksDB, MiB. Row caches take up to a quarter more." default:"128"`
	TableKB           uint64           `name:"table-kb" hidden:"" help:"Size of RocksDB's table files in KiB, so that tests get many files and levels from little data."`
	WalKeepMB         uint64           `name:"wal-keep-mb" help:"How much of its WAL a node keeps at most for a peer that is away, MiB; what was written in the last seconds is kept in any case." default:"1024"`
	PurgeWithin       time.Duration    `name:"purge-within" help:"How long a deleted user's name and email may stay in this node's files; 0 for no limit." default:"24h"`
	RepairMB          uint64           `name:"repair-mb" help:"How much a repair sends to one node, MiB a second; requests go first. A repair that does not gain on new writes exceeds it." default:"16"`
	ScrubEvery        time.Duration    `name:"scrub-every" help:"How often the two replicas of each shard are read and compared; with 0 only their user counts are compared." default:"24h"`
	ScrubMB           uint64           `name:"scrub-mb" help:"Max rate at which the scrubber reads a shard, MiB a second." default:"8"`
	Lease             time.Duration    `help:"For how long a node may serve after it asked its neighbour; less than --grace by more than clocks drift apart in it." default:"100ms"`
	Grace             time.Duration    `help:"For how long a node keeps to what it promised its neighbour; at most 10s." default:"120ms"`
	PeerTimeout       time.Duration    `name:"silent" help:"How long a leader waits for its backup to respond. A backup that takes this long to store a write is dropped soon after, if the leader's disk is faster." default:"80ms"`
	SlowDisk          time.Duration    `name:"slow-disk" help:"A node whose disk takes longer for a write, while a neighbour's is faster, suspends its leases so that its neighbours take over; after so slow a read it hands its shards to them." default:"70ms"`
	HandoverTimeout   time.Duration    `name:"leave-for" help:"How long a node that is stopped may take to hand its leaderships over." default:"20s"`
	Loops             int              `help:"Loops that share this node's replicas; 0 is one for two processors." default:"0"`
	MaxConnections    int              `name:"max-connections" help:"Connections that are open at once; more wait to be accepted." default:"16384"`
	BufferedMB        uint64           `name:"unread-mb" help:"How much of its answers a node keeps for clients that read slowly, MiB, of all connections together: half of it pages." default:"256"`
	BufferedPerConnMB uint64           `name:"unread-each-mb" help:"And how much for one connection, MiB; one that leaves more unread is closed." default:"8"`
	SlowRequest       time.Duration    `name:"slow-request" help:"A write that takes longer here is written to the log, with where its time went." default:"100ms"`
	MetricsListen     string           `name:"metrics-listen" help:"Address where Prometheus reads this node's metrics, at /metrics; none without it." placeholder:"host:port"`
	Version           kong.VersionFlag `help:"Say which program this is, and exit." env:"-"`
	Health            bool             `help:"Ask the node at --listen whether it is ready (READY), and exit with 0 or 1." env:"-"`
	CaughtUp          bool             `name:"caught-up" help:"Like --health, but also exit with 1 while a replica on that node is being repaired or cannot serve." env:"-"`

	// Pace has no effect: group commit needs no delay. Command lines written for earlier releases still set it.
	Pace time.Duration `hidden:"" help:"Ignored."`

	certs.Settings
	proc.LogSettings
	proc.FileSettings
}

// maxGrace is the greatest --grace: a start with a shorter one waits for the former one to be over, and a shard whose
// leader is lost waits for it, too.
const maxGrace = 10 * time.Second

// maxMB is the greatest size in MiB among the settings, 1 TiB.
const maxMB = 1 << 20

// Check returns the ring and this node's number in it.
func Check(c Config) ([]proc.Member, int, error) {
	members, err := proc.ParseNodes(c.Nodes)
	if err != nil {
		return nil, 0, err
	}
	if err = shard.CheckLayout(shard.Layout{Nodes: len(members), Shards: c.Shards}); err != nil {
		return nil, 0, fmt.Errorf("%w: %w", proc.ErrSettings, err)
	}
	err = cmp.Or(proc.CheckName("--cluster", c.Cluster),
		proc.Within("--cache-mb", c.CacheMB, 1, maxMB),
		proc.Within("--wal-keep-mb", c.WalKeepMB, 0, maxMB),
		proc.Within("--repair-mb", c.RepairMB, 1, maxMB),
		checkPurgeWithin(c.PurgeWithin),
		proc.Within("--scrub-every", c.ScrubEvery, 0, 365*24*time.Hour),
		proc.Within("--scrub-mb", c.ScrubMB, 1, maxMB),
		proc.Within("--loops", c.Loops, 0, shard.MaxShards),
		proc.Within("--max-connections", c.MaxConnections, 1, proc.MaxConnections),
		proc.Within("--lease", c.Lease, 10*time.Millisecond, maxGrace/11*10),
		proc.Within("--grace, a tenth longer than --lease at least", c.Grace, c.Lease+c.Lease/10, maxGrace),
		proc.Within("--silent", c.PeerTimeout, 20*time.Millisecond, maxGrace),
		proc.Within("--slow-disk", c.SlowDisk, 10*time.Millisecond, maxGrace),
		proc.Within("--slow-request", c.SlowRequest, 0, time.Hour),
		proc.Within("--leave-for", c.HandoverTimeout, 0, time.Hour))
	if err != nil {
		return nil, 0, err
	}
	if c.BufferedPerConnMB < 1 || c.BufferedMB < 2*c.BufferedPerConnMB || c.BufferedMB > maxMB {
		return nil, 0, fmt.Errorf("%w: expected --unread-each-mb from 1 on and --unread-mb from twice that to %d; "+
			"found %d and %d",
			proc.ErrSettings, maxMB, c.BufferedPerConnMB, c.BufferedMB)
	}
	if c.Data == "" {
		return nil, 0, fmt.Errorf("%w: --data: expected a folder, found none", proc.ErrSettings)
	}
	self := slices.IndexFunc(members, func(m proc.Member) bool { return m.Name == c.Name })
	if self < 0 {
		return nil, 0, fmt.Errorf("%w: --name: expected one of the names in --nodes (%s), found %q", proc.ErrSettings, c.Nodes,
			c.Name)
	}
	return members, self, nil
}

// LoopCount returns how many loops share the node's replicas. GOMAXPROCS follows a cgroup's CPU quota.
func LoopCount(c *Config) int {
	return cmp.Or(c.Loops, max(1, runtime.GOMAXPROCS(0)/2))
}

// minPurgeWithin is the shortest limit that a node can keep: a purge has an eighth of it, and takes over 20 s.
const minPurgeWithin = 5 * time.Minute

// checkPurgeWithin returns an error of class proc.ErrSettings for a limit that cannot be kept.
func checkPurgeWithin(limit time.Duration) error {
	if limit != 0 && limit < minPurgeWithin {
		return fmt.Errorf("%w: --purge-within: expected 0 or at least %v, found %v", proc.ErrSettings, minPurgeWithin, limit)
	}

	return nil
}

// StoreOptions returns what the database is told of the settings.
func StoreOptions(c Config) store.Options {
	return store.Options{Data: c.Data, Shards: c.Shards, CacheMB: c.CacheMB, TableKB: c.TableKB}
}

// RowCacheSize returns the size of the row cache of each of so many shards: together they take a quarter of what the block
// cache does, at most.
func RowCacheSize(c *Config, shards int) int {
	return min(int(c.CacheMB<<20/4)/shards/replica.RowBytes, 1<<20)
}

// Identity is what this node's certificate is to say.
func Identity(c Config) shard.Identity {
	return shard.Identity{Cluster: c.Cluster, Role: shard.RoleNode, Name: c.Name}
}

// LeaseTiming returns the lease sessions' times as the settings want them.
func LeaseTiming(c Config) lease.Timing {
	t := lease.DefaultTiming()
	t.Lease, t.Grace, t.Silent = int64(c.Lease), int64(c.Grace), int64(c.PeerTimeout)
	return t
}
