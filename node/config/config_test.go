package config

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"tandem/internal/proc"
	"tandem/shard"
	"tandem/shard/space"
)

// An invalid setting is rejected by name, and one just within its limits is accepted.
func TestSettingsAreChecked(t *testing.T) {
	valid := Config{Name: "db-0", Data: "data", Nodes: "db-0=h:1,db-1=h:2,db-2=h:3", Cluster: "test", Shards: 24,
		CacheMB: 8, BufferedMB: 64, BufferedPerConnMB: 8, WalKeepMB: 64, RepairMB: 16, ScrubMB: 8, Lease: 2 * time.Second,
		Grace: 2200 * time.Millisecond, PeerTimeout: 5 * time.Second, SlowDisk: 5 * time.Second, HandoverTimeout: time.Second,
		MaxConnections: 256, WitnessMB: 1, Listen: "127.0.0.1:7400"}
	for _, c := range []struct {
		name   string
		change func(*Config)
	}{
		{"", func(*Config) {}},
		{"", func(c *Config) { c.Grace = maxGrace }},
		{"--grace", func(c *Config) { c.Grace = maxGrace + 1 }},
		{"--grace", func(c *Config) { c.Grace = c.Lease }},
		{"--buffered-mb", func(c *Config) { c.BufferedMB = maxMB + 1 }},
		{"--max-connections", func(c *Config) { c.MaxConnections = 0 }},
		{"", func(c *Config) { c.HandoverTimeout, c.WalKeepMB = 0, 0 }},
		{"--handover-timeout", func(c *Config) { c.HandoverTimeout = -1 }},
		{"", func(c *Config) { c.PurgeWithin = minPurgeWithin }},
		{"--purge-within", func(c *Config) { c.PurgeWithin = time.Minute }},
		{"--purge-within", func(c *Config) { c.PurgeWithin = -time.Hour }},
		{"--peer-timeout", func(c *Config) { c.PeerTimeout = time.Hour }},
		{"--slow-disk", func(c *Config) { c.SlowDisk = time.Hour }},
		{"--loops", func(c *Config) { c.Loops = -5 }},
		{"--loops", func(c *Config) { c.Loops = 100_000 }},
		{"--cache-mb", func(c *Config) { c.CacheMB = 1<<64 - 1 }},
		{"--wal-keep-mb", func(c *Config) { c.WalKeepMB = 1<<64 - 1 }},
		{"--repair-mb", func(c *Config) { c.RepairMB = 1<<64 - 1 }},
		{"--witness-mb", func(c *Config) { c.WitnessMB = 0 }},
		{"--witness-mb", func(c *Config) { c.WitnessMB = maxMB + 1 }},
		{"--cluster", func(c *Config) { c.Cluster = "" }},
		{"--cluster", func(c *Config) { c.Cluster = "a\nb" }},
		{"--nodes", func(c *Config) { c.Nodes = "db-0=h:0,db-1=h:2,db-2=h:3" }},
		{"--nodes", func(c *Config) { c.Nodes = "db-0=h:99999,db-1=h:2,db-2=h:3" }},
		{"--nodes", func(c *Config) { c.Nodes = "db 0=h:1,db-1=h:2,db-2=h:3" }},
		{"--name", func(c *Config) { c.Name = "db-9" }},
		{"--data", func(c *Config) { c.Data = "" }},
		{"--nodes", func(c *Config) { c.Nodes = "db-0" }},
		{"needs --join", func(c *Config) { c.Name = "db-3" }},
		{"", func(c *Config) { c.Name, c.Nodes, c.Join = "db-3", "", "db-0=h:1" }},
		{"--join", func(c *Config) { c.Join = "db-1" }},
		{"--join", func(c *Config) { c.Join = "db-1=h:1,db-2=h:1" }},
		{"other than db-0 itself", func(c *Config) { c.Nodes, c.Join = "", "db-0=h:1" }},
		{"", func(c *Config) { c.Join = seeds(shard.MaxNodes - 1) }},
		{"--join", func(c *Config) { c.Join = seeds(shard.MaxNodes) }},
		{"--name", func(c *Config) { c.Name, c.Join = "", "db-0=h:1" }},
		{"--name", func(c *Config) { c.Name, c.Join = "db,3", "db-0=h:1" }},
	} {
		changed := valid
		c.change(&changed)
		_, _, err := Check(changed)
		names := errors.Is(err, proc.ErrSettings) && strings.Contains(err.Error(), c.name)
		if c.name == "" && err != nil || c.name != "" && !names {
			t.Errorf("%q with a grace of %v: %v", c.name, time.Duration(changed.Grace), err)
		}
	}
}

// seeds returns a value of --join with n nodes.
func seeds(n int) string {
	var list []string
	for i := range n {
		list = append(list, fmt.Sprintf("seed-%d=h:%d", i, i+1))
	}
	return strings.Join(list, ",")
}

// All nodes can share their environment: --join overrides --nodes, and may list the node itself.
func TestJoinReplacesNodes(t *testing.T) {
	var c Config
	args := []string{"--name=db-3", "--nodes=a=h:1,b=h:2,c=h:3,d=h:4", "--join=db-3=h:9,db-0=h:5"}
	if _, err := kong.Must(&c).Parse(args); err != nil {
		t.Fatal(err)
	}

	members, self, err := Check(c)
	want := []proc.Member{{Name: "db-0", Address: "h:5"}, {Name: "db-3"}}
	if err != nil || self != 1 || !slices.Equal(members, want) || LayoutOf(c, members).Nodes != shard.MinNodes {
		t.Errorf("got %v, number %d, error %v; want %v in the smallest layout", members, self, err, want)
	}
}

func TestANodeInBothListsDoesNotJoin(t *testing.T) {
	const founders = "db-0=h:1,db-1=h:2,db-2=h:3"
	for c, want := range map[[3]string]bool{
		{"db-1", founders, founders}:               false,
		{"db-1", founders, ""}:                     false,
		{"db-3", founders, founders}:               true,
		{"db-3", founders + ",db-3=h:4", founders}: true,
		{"db-1", "", founders}:                     true,
	} {
		if got := Joins(Config{Name: c[0], Nodes: c[1], Join: c[2]}); got != want {
			t.Errorf("name, nodes and join %q: got %t, want %t", c, got, want)
		}
	}
}

// The runtime derives GOMAXPROCS from the CPU quota, so the default must follow it and not the machine's CPU count.
func TestLoopsFollowTheUsableCPUs(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))

	for _, c := range []struct{ cpus, flag, loops int }{{1, 0, 1}, {2, 0, 1}, {6, 0, 3}, {6, 5, 5}} {
		runtime.GOMAXPROCS(c.cpus)
		if got := LoopCount(&Config{Loops: c.flag}); got != c.loops {
			t.Errorf("%d CPUs and --loops %d: %d loops, expected %d", c.cpus, c.flag, got, c.loops)
		}
	}
}

func TestBlockCacheFollowsTheMemory(t *testing.T) {
	for _, c := range []struct {
		setting  uint64
		memoryMB int64
		want     uint64
	}{{0, 512, 64}, {0, 1536, 128}, {0, 4096, 256}, {0, 1 << 20, 512}, {16, 4096, 16}, {2048, 4096, 2048}} {
		if got := BlockCacheMB(c.setting, c.memoryMB<<20); got != c.want {
			t.Errorf("%+v: got %d MiB", c, got)
		}
	}
}

func TestEventRetentionIsParsed(t *testing.T) {
	parse := func(flags string) (Config, error) {
		var c Config
		if _, err := kong.Must(&c).Parse(strings.Fields("--name=a --nodes=a=h:1,b=h:2,c=h:3 " + flags)); err != nil {
			t.Fatal(err)
		}
		_, _, err := Check(c)
		return c, err
	}

	for flags, want := range map[string]space.Retention{
		"":                     {},
		"--event-retention=1m": {For: int64(time.Minute)},
		"--event-retention=forever --event-retention-mb=2": {For: space.Forever, MaxBytes: 2 << 20},
	} {
		if c, err := parse(flags); err != nil || Retention(c) != want {
			t.Errorf("%q: got %+v, %v; want %+v", flags, Retention(c), err, want)
		}
	}

	for _, flags := range []string{"--event-retention=7d", "--event-retention=-1h", "--event-retention=1ms",
		"--event-retention=0 --event-retention-mb=5"} {
		if _, err := parse(flags); !errors.Is(err, proc.ErrSettings) || !strings.Contains(err.Error(), "--event-retention") {
			t.Errorf("%q: got %v, want an error that names the flag", flags, err)
		}
	}
}

func TestFormattedRetentionIsParsedBack(t *testing.T) {
	for _, text := range []string{"0", "1s", "10s", "1.5s", "10m", "1m30s", "1h10m", "168h", "forever"} {
		if ns, err := ParseRetention(text); err != nil || FormatRetention(ns) != text {
			t.Errorf("%s: got %s, %v", text, FormatRetention(ns), err)
		}
	}
	const odd = int64(time.Hour + 5*time.Second)
	if ns, err := ParseRetention(FormatRetention(odd)); err != nil || ns != odd {
		t.Errorf("an hour and 5 s: got %d, %v", ns, err)
	}
}
