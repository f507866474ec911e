package config

import (
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/internal/proc"
	"tandem/node/internal/cgroup"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/lease"
	"tandem/shard/replica"
	"tandem/shard/space"
	"tandem/wire/certs"
)

// Config holds a node's settings. Aliases are the names that earlier releases used.
type Config struct {
	Name              string           `help:"Name of this node; one of those in --nodes, or a new one with --join." placeholder:"db-0"`
	Listen            string           `help:"Address for the wire protocol and text commands." default:"127.0.0.1:7400"`
	Data              string           `help:"Data directory; created if it does not exist." default:"data"`
	Nodes             string           `help:"All nodes of a new cluster in ring order, as comma-separated name=host:port; the same on every node. Once nodes have been added or drained, the list only supplies addresses." placeholder:"db-0=host:port,…" sep:","`
	Join              string           `help:"Join a running cluster through these nodes, as comma-separated name=host:port, instead of --nodes. The node waits until \"tandem nodes add\" has added its name. A node whose name is in both lists uses --nodes, so all nodes can share their settings." placeholder:"db-0=host:port,…" sep:","`
	Cluster           string           `help:"Name of the cluster; saved in the data directory and checked on every connection." default:"tandem"`
	Zone              string           `help:"Availability zone or rack of this node. Once every node has one, a shard's replicas go to different zones." placeholder:"NAME"`
	Shards            int              `help:"Number of shards; fixed when the cluster is first started." default:"24"`
	Indexes           string           `help:"Indexes that a new cluster starts with, comma-separated: email, group, name, created, updated, attributes.KEY, attributes.KEY.KEY, email:unique or attributes.KEY:unique; the same on every node. Options go before the colon: attributes.KEY+each+ignore-case+per-group:unique. An existing cluster ignores this; use \"tandem index\" there." placeholder:"email,group" sep:","`
	CacheMB           uint64           `name:"cache-mb" help:"Size of RocksDB's block cache in MiB; 0 means a sixteenth of the available memory, but at least 128 and at most 512 MiB, and never more than an eighth. Separate caches of recently used users take up to a quarter of this value on top, or 32 MiB if it is 0." default:"0"`
	TableKB           uint64           `name:"table-kb" hidden:"" help:"Size of RocksDB's table files in KiB, so that tests get many files and levels from little data."`
	WalKeepMB         uint64           `name:"wal-keep-mb" help:"Max size of the WAL that is retained so that a dead node can later catch up, in MiB. Less is retained if the disk is short of room. The last few seconds are always retained." default:"1024"`
	PurgeWithin       time.Duration    `name:"purge-within" help:"How long deleted and overwritten values may stay in this node's files; 0 for no limit." default:"24h"`
	EventRetention    string           `name:"event-retention" help:"How long to keep every write for the change feed, such as 24h, or \"forever\". Deleted users stay in these events, regardless of --purge-within. With 0, the feed reaches back only 10 s, and the node deletes any stored events when it starts. The data directory remembers the value; an empty one inherits the longest in the cluster, and a new cluster has 0." placeholder:"DURATION"`
	EventRetentionMB  *uint64          `name:"event-retention-mb" help:"Max size of the events that this node keeps, in MiB; beyond it, the oldest are deleted early. 0 for no limit: events are never deleted to make room, and can fill the disk. The data directory remembers the value; an empty one inherits it together with --event-retention." placeholder:"MIB"`
	RepairMB          uint64           `name:"repair-mb" help:"Rate limit for repairing one node, in MiB per second. A repair exceeds the limit if new writes would otherwise outpace it." default:"16"`
	ScrubEvery        time.Duration    `name:"scrub-every" help:"How often the two replicas of each shard are read and compared; with 0 only their user counts are compared." default:"24h"`
	ScrubMB           uint64           `name:"scrub-mb" help:"Max rate at which a shard is read to compare its replicas (see --scrub-every), in MiB per second." default:"8"`
	Lease             time.Duration    `help:"How long a lease is valid after it was requested. Must be shorter than --grace by more than the clock drift." default:"100ms"`
	Grace             time.Duration    `help:"How long a node waits, after granting a lease to a shard's other replica, before it may serve the shard without that replica; at most 10s." default:"120ms"`
	PeerTimeout       time.Duration    `aliases:"silent" help:"How long a leader waits for its backup replica to respond. If that replica takes this long to store a write and the leader's disk is faster, the leader soon continues without it." default:"80ms"`
	SlowDisk          time.Duration    `name:"slow-disk" help:"Latency above which the disk counts as slow. After a slow write, the node suspends its leases so that its neighbours take over, provided that a neighbour's disk is faster. After a slow read, it hands over the shards that it leads." default:"70ms"`
	AloneAfter        string           `name:"alone-after" help:"How long a leader that has lost its backup replica waits for a witness before it stores writes on its own disk only. \"never\" waits without limit; 0 uses no witness." default:"1s"`
	WitnessMB         uint64           `name:"witness-mb" help:"Max size of the writes that this node stores as a witness, in MiB. Beyond it, or if the disk is short of room, the node stops being the witness of the shard that takes the most space, whose leader then stores writes on its own disk only." default:"1024"`
	HealAfter         string           `name:"heal-after" help:"How long a node may be dead, or out of sync without catching up, before its replicas are rebuilt on the other nodes. Healing begins earlier if a shard is on one disk (after 2m), or if a witness is halfway to giving up (after 5s, or about 1m if the node responds). \"never\" turns healing off." default:"30m"`
	HandoverTimeout   time.Duration    `aliases:"leave-for" help:"How long a stopping node may take to hand over the shards that it leads." default:"20s"`
	Loops             int              `help:"Number of event loops for the replicas; 0 means one for every two CPUs." default:"0"`
	MaxConnections    int              `name:"max-connections" help:"Max open connections; further ones wait to be accepted." default:"16384"`
	BufferedMB        uint64           `name:"buffered-mb" aliases:"unread-mb" help:"Max total size of the responses buffered for slow clients, in MiB. Half is for list pages." default:"256"`
	BufferedPerConnMB uint64           `name:"buffered-per-conn-mb" aliases:"unread-each-mb" help:"Max size of the responses buffered for one connection, in MiB. A connection that exceeds it is closed." default:"8"`
	SlowRequest       time.Duration    `name:"slow-request" help:"Log writes that take longer than this, with a breakdown of the time." default:"100ms"`
	MetricsListen     string           `name:"metrics-listen" help:"Address for Prometheus metrics at /metrics; off by default." placeholder:"host:port"`
	Version           proc.VersionFlag `help:"Print the version and exit." env:"-"`
	Health            bool             `help:"Exit with 0 if the node at --listen is ready, and with 1 otherwise." env:"-"`
	CaughtUp          bool             `name:"caught-up" help:"Like --health, but also exit with 1 while a replica on that node is being repaired or cannot serve." env:"-"`

	ActivateNow bool `name:"activate-now" hidden:"" help:"Activate a new protocol as soon as all nodes support it, so that tests of upgrades need not wait."`

	// Pace is ignored. The flag is accepted only so that command lines written for earlier releases still work.
	Pace time.Duration `hidden:"" help:"Ignored."`

	certs.Settings
	proc.CPUSettings
	proc.LogSettings
	proc.FileSettings
}

const (
	// maxGrace limits --grace, because two waits last that long: a takeover, and the start of a node whose previous
	// process ran with a longer --grace.
	maxGrace = 10 * time.Second

	// maxMB limits the size settings: 1 TiB.
	maxMB = 1 << 20
)

// Check validates the settings, and returns the ring and this node's index in it. Errors wrap proc.ErrSettings.
func Check(c Config) ([]proc.Member, int, error) {
	flag, list := "--nodes", c.Nodes
	if Joins(c) {
		flag, list = "--join", c.Join
	}

	members, err := proc.ParseMembers(flag, list)
	if err == nil && Joins(c) {
		members, err = withJoiner(members, c.Name)
		err = cmp.Or(proc.CheckName("--name", c.Name), err)
	}
	if err != nil {
		return nil, 0, err
	}
	if err = shard.CheckLayout(LayoutOf(c, members)); err != nil {
		return nil, 0, fmt.Errorf("%w: %w", proc.ErrSettings, err)
	}

	fields, otherIndexes := index.SplitList(c.Indexes)
	_, _, err = shard.ParseIndexList(otherIndexes)
	if err = cmp.Or(index.CheckNames(fields), err); err != nil {
		return nil, 0, fmt.Errorf("%w: --indexes: %w", proc.ErrSettings, err)
	}

	if err = proc.CheckName("--zone", c.Zone); err != nil && c.Zone != "" {
		return nil, 0, err
	}

	_, aloneErr := parseAloneAfter(c.AloneAfter)
	_, healErr := parseHealAfter(c.HealAfter)
	err = cmp.Or(proc.CheckName("--cluster", c.Cluster),
		proc.CheckListen("--listen", c.Listen),
		proc.CheckListen("--metrics-listen", c.MetricsListen),
		certs.Check(c.Settings),
		proc.Within("--cache-mb", c.CacheMB, 0, maxMB),
		proc.Within("--wal-keep-mb", c.WalKeepMB, 0, maxMB),
		proc.Within("--repair-mb", c.RepairMB, 1, maxMB),
		checkPurgeWithin(c.PurgeWithin),
		aloneErr,
		healErr,
		checkRetention(c),
		proc.Within("--scrub-every", c.ScrubEvery, 0, 365*24*time.Hour),
		proc.Within("--scrub-mb", c.ScrubMB, 1, maxMB),
		proc.Within("--witness-mb", c.WitnessMB, 1, maxMB),
		proc.Within("--loops", c.Loops, 0, shard.MaxShards),
		proc.Within("--max-connections", c.MaxConnections, 1, proc.MaxConnections),
		proc.Within("--lease", c.Lease, 10*time.Millisecond, maxGrace/11*10),
		proc.Within("--grace (at least 1.1 times --lease)", c.Grace, c.Lease+c.Lease/10, maxGrace),
		proc.Within("--peer-timeout", c.PeerTimeout, 20*time.Millisecond, maxGrace),
		proc.Within("--slow-disk", c.SlowDisk, 10*time.Millisecond, maxGrace),
		proc.Within("--slow-request", c.SlowRequest, 0, time.Hour),
		proc.Within("--handover-timeout", c.HandoverTimeout, 0, time.Hour))
	if err != nil {
		return nil, 0, err
	}

	if c.BufferedPerConnMB < 1 || c.BufferedMB < 2*c.BufferedPerConnMB || c.BufferedMB > maxMB {
		return nil, 0, fmt.Errorf("%w: expected --buffered-per-conn-mb of at least 1, and --buffered-mb from twice "+
			"that to %d; found %d per connection and %d in total",
			proc.ErrSettings, maxMB, c.BufferedPerConnMB, c.BufferedMB)
	}
	if c.Data == "" {
		return nil, 0, fmt.Errorf("%w: --data: expected a directory, found none", proc.ErrSettings)
	}

	self := slices.IndexFunc(members, func(m proc.Member) bool { return m.Name == c.Name })
	if self < 0 {
		return nil, 0, fmt.Errorf("%w: --name: expected one of the names in --nodes (%s), found %q; "+
			"a node that is added to a running cluster needs --join",
			proc.ErrSettings, c.Nodes, c.Name)
	}
	return members, self, nil
}

// Joins reports whether --join applies to the node. It does not if both --nodes and --join list the node itself. Such a
// node is one of those through which others join, and merely shares its settings with them, as in a StatefulSet.
func Joins(c Config) bool {
	isSelf := func(m proc.Member) bool { return m.Name == c.Name }
	nodes, _ := proc.ParseMembers("--nodes", c.Nodes) // an invalid list has no members
	seeds, _ := proc.ParseMembers("--join", c.Join)

	return c.Join != "" && !(slices.ContainsFunc(nodes, isSelf) && slices.ContainsFunc(seeds, isSelf))
}

// withJoiner returns the nodes in --join, followed by this node, which gets no address.
func withJoiner(seeds []proc.Member, name string) ([]proc.Member, error) {
	seeds = slices.DeleteFunc(seeds, func(m proc.Member) bool { return m.Name == name })
	if len(seeds) == 0 || len(seeds) >= shard.MaxNodes {
		return nil, fmt.Errorf("%w: --join: expected 1 to %d nodes other than %s itself, found %d", proc.ErrSettings,
			shard.MaxNodes-1, name, len(seeds))
	}

	return append(seeds, proc.Member{Name: name}), nil
}

// LayoutOf returns the numbers of nodes and shards that the settings describe. A node with --join does not know the
// number of nodes yet, so it assumes the minimum.
func LayoutOf(c Config, members []proc.Member) shard.Layout {
	if slices.Contains(members, proc.Member{Name: c.Name}) { // as withJoiner lists it
		return shard.Layout{Nodes: shard.MinNodes, Shards: c.Shards}
	}

	return shard.Layout{Nodes: len(members), Shards: c.Shards}
}

// FitThreads lowers GOMAXPROCS for colocated processes, and to the CPU quota that it finds below root. Go itself keeps
// at least two threads, which use up a small quota twice as fast, and so are stopped for longer.
func FitThreads(c Config, members []proc.Member, root fs.FS) {
	proc.ShareCPUs(c.CPUSettings, members)

	threads := int(math.Ceil(cgroup.Read(root).Quota))
	if os.Getenv("GOMAXPROCS") == "" && threads > 0 && threads < runtime.GOMAXPROCS(0) {
		runtime.GOMAXPROCS(threads)
	}
}

// LoopCount returns how many loops share the node's replicas. The default is half of GOMAXPROCS, which respects a
// container's CPU quota.
func LoopCount(c *Config) int {
	return cmp.Or(c.Loops, max(1, runtime.GOMAXPROCS(0)/2))
}

// Automatic returns the values that the node would choose, for --print-config. Like a start, it may lower GOMAXPROCS.
func (c Config) Automatic() map[string]int {
	members, _ := proc.ParseNodes(cmp.Or(c.Join, c.Nodes)) // incomplete settings can be printed too
	FitThreads(c, members, os.DirFS("/"))

	return map[string]int{
		"cache-mb":  int(StoreOptions(c).CacheMB),
		"loops":     LoopCount(new(c)),
		"colocated": proc.Colocated(c.CPUSettings, members),
	}
}

// minPurgeWithin is the shortest --purge-within that a node can meet. A purge may start when only an eighth of
// --purge-within remains, and that eighth must exceed the more than 20 s that a purge takes.
const minPurgeWithin = 5 * time.Minute

// checkPurgeWithin rejects a --purge-within that is too short for a node to meet.
func checkPurgeWithin(limit time.Duration) error {
	if limit != 0 && limit < minPurgeWithin {
		return fmt.Errorf("%w: --purge-within: expected 0 or at least %v, found %v", proc.ErrSettings, minPurgeWithin, limit)
	}

	return nil
}

// minAloneAfter is the shortest --alone-after. With less, a single lost ping would make a leader give up its witness.
const minAloneAfter = 200 * time.Millisecond

// parseAloneAfter returns the value of --alone-after in ns.
func parseAloneAfter(text string) (int64, error) {
	if text == "never" {
		return math.MaxInt64, nil
	}

	// An empty environment variable means the default, not "no witnesses".
	d, err := time.ParseDuration(cmp.Or(text, "1s"))
	if err != nil || d != 0 && d < minAloneAfter {
		return 0, fmt.Errorf("%w: --alone-after: expected 0, never, or a duration of at least %v, found %q",
			proc.ErrSettings, minAloneAfter, text)
	}

	return int64(d), nil
}

// minHealAfter is the shortest --heal-after. A node looks once a second, and one look must not be enough.
const minHealAfter = 2 * time.Second

func parseHealAfter(text string) (int64, error) {
	if text == "never" {
		return space.Forever, nil
	}

	d, err := time.ParseDuration(cmp.Or(text, "30m"))
	if err != nil || d < minHealAfter {
		return 0, fmt.Errorf("%w: --heal-after: expected never, or a duration of at least %v, found %q",
			proc.ErrSettings, minHealAfter, text)
	}

	return int64(d), nil
}

// HealAfter returns the value of --heal-after in ns.
func HealAfter(c Config) int64 {
	after, _ := parseHealAfter(c.HealAfter) // Check has rejected an invalid value
	return after
}

// Shared returns, by flag, the settings that should be the same on every node but that no handshake checks. Equal
// values have equal texts. c must have its retention resolved; see WithRetention.
func Shared(c Config) map[string]string {
	aloneAfter, _ := parseAloneAfter(c.AloneAfter) // Check has rejected an invalid value
	retention := Retention(c)

	shared := map[string]string{
		"alone-after":     formatLimit(aloneAfter, "never"),
		"heal-after":      formatLimit(HealAfter(c), "never"),
		"witness-mb":      strconv.FormatUint(c.WitnessMB, 10),
		"purge-within":    formatLimit(int64(c.PurgeWithin), "never"),
		"event-retention": FormatRetention(retention.For),
	}
	if retention.For > 0 {
		shared["event-retention-mb"] = strconv.FormatUint(retention.MaxBytes>>20, 10)
	}
	return shared
}

// FirstIndexes returns --indexes in a form that is the same for equal values.
func FirstIndexes(c Config) string {
	fields, rest := index.SplitList(c.Indexes)
	set, unique, _ := shard.ParseIndexList(rest) // Check has rejected an invalid value

	var names []string
	for i := range shard.NumIndexes {
		if shard.HasIndex(set, i) {
			names = append(names, shard.IndexNames[i])
		}
	}
	names = append(names, fields...)
	for _, field := range unique {
		names = append(names, field+shard.UniqueSuffix)
	}
	return strings.Join(names, ",")
}

// formatLimit formats a duration in ns as one would type it. unlimited is the flag's word for math.MaxInt64.
func formatLimit(ns int64, unlimited string) string {
	switch ns {
	case 0:
		return "0"
	case math.MaxInt64:
		return unlimited
	}

	text := strings.Replace(time.Duration(ns).String(), "m0s", "m", 1)
	return strings.Replace(text, "h0m", "h", 1)
}

// StoreOptions returns the settings that package store needs.
func StoreOptions(c Config) store.Options {
	cacheMB := BlockCacheMB(c.CacheMB, proc.AvailableMemory())

	return store.Options{Data: c.Data, Shards: c.Shards, CacheMB: cacheMB, TableKB: c.TableKB}
}

// Bounds on the block cache's default size. With the maximum, a cluster of three nodes can cache ten million users.
const (
	minDefaultCacheMB = 128
	maxDefaultCacheMB = 512
)

// BlockCacheMB returns the size of the block cache for a value of --cache-mb, given the bytes of available memory.
func BlockCacheMB(setting uint64, memory int64) uint64 {
	mb := uint64(memory >> 20)

	// A small container needs the rest for its heap, and for the kernel's cache, which holds the blocks compressed.
	return cmp.Or(setting, min(max(mb/16, minDefaultCacheMB), mb/8, maxDefaultCacheMB))
}

// RowCacheSize returns how many users each of the node's replicas may keep in its row cache. Together the row caches
// use at most a quarter of --cache-mb. If that flag is 0, they get a fixed size. Unlike the block cache, they do not
// grow with the machine's memory, because the garbage collector must visit every cached user.
func RowCacheSize(c *Config, shards int) int {
	return min(int(cmp.Or(c.CacheMB, minDefaultCacheMB)<<20/4)/shards/replica.RowBytes, 1<<20)
}

// Identity returns the identity that this node's certificate must have.
func Identity(c Config) shard.Identity {
	return shard.Identity{Cluster: c.Cluster, Role: shard.RoleNode, Name: c.Name}
}

// LeaseTiming returns the configured timing of lease sessions.
func LeaseTiming(c Config) lease.Timing {
	aloneAfter, _ := parseAloneAfter(c.AloneAfter) // Check has rejected an invalid value

	t := lease.DefaultTiming()
	t.Lease = int64(c.Lease)
	t.Grace = int64(c.Grace)
	t.Silent = int64(c.PeerTimeout)
	// Wait for a witness for at least twice --peer-timeout: detecting an unresponsive witness takes one timeout, and
	// the view change that follows needs time too.
	if aloneAfter > 0 {
		t.AloneAfter = max(aloneAfter, 2*t.Silent)
	}
	return t
}

// maxRetentionMB limits --event-retention-mb. It exceeds maxMB, because the event log may fill a disk of any size.
const maxRetentionMB = 1 << 30

// ErrLimitWithoutRetention means that a node which keeps no events was given a size limit for them.
var ErrLimitWithoutRetention = fmt.Errorf("%w: --event-retention-mb needs --event-retention, which may be \"forever\"",
	proc.ErrSettings)

// checkRetention validates the retention flags. If --event-retention is omitted, only the data directory can tell
// whether a size limit makes sense.
func checkRetention(c Config) error {
	duration, err := ParseRetention(c.EventRetention)
	if err != nil || c.EventRetentionMB == nil {
		return err
	}
	if c.EventRetention != "" && duration == 0 && *c.EventRetentionMB > 0 {
		return ErrLimitWithoutRetention
	}

	return proc.Within("--event-retention-mb", *c.EventRetentionMB, 0, maxRetentionMB)
}

// ParseRetention returns the value of --event-retention in ns.
func ParseRetention(text string) (int64, error) {
	if text == "forever" {
		return space.Forever, nil
	}

	d, err := time.ParseDuration(cmp.Or(text, "0"))
	if err != nil || d != 0 && d < time.Second {
		return 0, fmt.Errorf("%w: --event-retention: expected 0, forever, or a duration of at least 1s, such as 168h "+
			"for a week; found %q", proc.ErrSettings, text)
	}

	return int64(d), nil
}

// FormatRetention is the inverse of ParseRetention.
func FormatRetention(ns int64) string { return formatLimit(ns, "forever") }

// Retention returns which events the node keeps. An omitted flag counts as 0.
func Retention(c Config) space.Retention {
	duration, _ := ParseRetention(c.EventRetention) // Check has rejected an invalid value

	r := space.Retention{For: duration}
	if c.EventRetentionMB != nil {
		r.MaxBytes = *c.EventRetentionMB << 20
	}
	return r
}

// WithRetention returns the settings with r's values for the retention flags that were omitted.
func WithRetention(c Config, r space.Retention) Config {
	c.EventRetention = cmp.Or(c.EventRetention, FormatRetention(r.For))
	c.EventRetentionMB = cmp.Or(c.EventRetentionMB, new(r.MaxBytes>>20))

	return c
}
