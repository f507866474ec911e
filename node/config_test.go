package main

import (
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"
)

// Settings that cannot be are refused by their names; those just within the limits are not.
func TestSettingsAreChecked(t *testing.T) {
	configs, _ := configsOf(t)
	for _, c := range []struct {
		name   string
		change func(*config)
	}{
		{"", func(*config) {}},
		{"", func(c *config) { c.Grace = maxGrace }},
		{"--grace", func(c *config) { c.Grace = maxGrace + 1 }},
		{"--grace", func(c *config) { c.Grace = c.Lease }},
		{"--unread-mb", func(c *config) { c.UnreadMB = maxMB + 1 }},
		{"--max-connections", func(c *config) { c.MaxConnections = 0 }},
		{"", func(c *config) { c.LeaveFor, c.WalKeepMB = 0, 0 }},
		{"--leave-for", func(c *config) { c.LeaveFor = -1 }},
		{"", func(c *config) { c.PurgeWithin = minPurgeWithin }},
		{"--purge-within", func(c *config) { c.PurgeWithin = time.Minute }},
		{"--purge-within", func(c *config) { c.PurgeWithin = -time.Hour }},
		{"--silent", func(c *config) { c.Silent = time.Hour }},
		{"--slow-disk", func(c *config) { c.SlowDisk = time.Hour }},
		{"--loops", func(c *config) { c.Loops = -5 }},
		{"--loops", func(c *config) { c.Loops = 100_000 }},
		{"--cache-mb", func(c *config) { c.CacheMB = 0 }},
		{"--cache-mb", func(c *config) { c.CacheMB = 1<<64 - 1 }},
		{"--wal-keep-mb", func(c *config) { c.WalKeepMB = 1<<64 - 1 }},
		{"--repair-mb", func(c *config) { c.RepairMB = 1<<64 - 1 }},
		{"--cluster", func(c *config) { c.Cluster = "" }},
		{"--cluster", func(c *config) { c.Cluster = "a\nb" }},
		{"--nodes", func(c *config) { c.Nodes = "db-0=h:0,db-1=h:2,db-2=h:3" }},
		{"--nodes", func(c *config) { c.Nodes = "db-0=h:99999,db-1=h:2,db-2=h:3" }},
		{"--nodes", func(c *config) { c.Nodes = "db 0=h:1,db-1=h:2,db-2=h:3" }},
		{"--name", func(c *config) { c.Name = "db-9" }},
		{"--data", func(c *config) { c.Data = "" }},
		{"--nodes", func(c *config) { c.Nodes = "db-0" }},
	} {
		changed := configs[0]
		c.change(&changed)
		_, _, err := check(changed)
		names := errors.Is(err, errConfig) && strings.Contains(err.Error(), c.name)
		if c.name == "" && err != nil || c.name != "" && !names {
			t.Errorf("%q with a grace of %v: %v", c.name, time.Duration(changed.Grace), err)
		}
	}
}

// The runtime derives GOMAXPROCS from the CPU quota, so the default must follow it and not the machine's CPU count.
func TestLoopsFollowTheUsableCPUs(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))

	for _, c := range []struct{ cpus, flag, loops int }{{1, 0, 1}, {2, 0, 1}, {6, 0, 3}, {6, 5, 5}} {
		runtime.GOMAXPROCS(c.cpus)
		if got := loopCount(&config{Loops: c.flag}); got != c.loops {
			t.Errorf("%d CPUs and --loops %d: %d loops, expected %d", c.cpus, c.flag, got, c.loops)
		}
	}
}
