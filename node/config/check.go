package config

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"tandem/internal/proc"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/wire/certs"
)

const (
	// maxGrace limits --grace, because a takeover waits that long.
	maxGrace = 10 * time.Second
	maxLease = maxGrace / 11 * 10 // --grace is at least 1.1 times --lease

	// maxMB limits the size settings: 1 TiB.
	maxMB = 1 << 20
)

// Check validates the settings, and returns the ring and this node's index in it. Errors wrap proc.ErrSettings.
func Check(c Config) ([]proc.Member, int, error) {
	members, err := parseMembers(c, Joins(c))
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

	mayBeReached := !certs.IsOff(c.Settings) || certs.MayListenOpenly(c.Settings)
	exposureErr := proc.CheckExposure(c.Listen, mayBeReached, "--certs")
	if err = cmp.Or(checkZone(c.Zone), checkValues(c), exposureErr, checkRetention(c), checkBuffers(c)); err != nil {
		return nil, 0, err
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

func checkZone(zone string) error {
	if zone == "" {
		return nil
	}

	return proc.CheckName("--zone", zone)
}

// checkValues returns the first error among the settings that have a fixed form or range.
func checkValues(c Config) error {
	_, aloneErr := parseAloneAfter(c.AloneAfter)
	_, healErr := parseHealAfter(c.HealAfter)

	return cmp.Or(proc.CheckName("--cluster", c.Cluster),
		proc.CheckListen("--listen", c.Listen),
		proc.CheckListen("--metrics-listen", c.MetricsListen),
		certs.Check(c.Settings),
		proc.Within("--cache-mb", c.CacheMB, 0, maxMB),
		proc.Within("--wal-keep-mb", c.WalKeepMB, 0, maxMB),
		proc.Within("--repair-mb", c.RepairMB, 1, maxMB),
		checkPurgeWithin(c.PurgeWithin),
		aloneErr,
		healErr,
		proc.Within("--scrub-every", c.ScrubEvery, 0, 365*24*time.Hour),
		proc.Within("--scrub-mb", c.ScrubMB, 1, maxMB),
		proc.Within("--witness-mb", c.WitnessMB, 1, maxMB),
		proc.Within("--loops", c.Loops, 0, shard.MaxShards),
		proc.Within("--max-connections", c.MaxConnections, 1, proc.MaxConnections),
		proc.Within("--lease", c.Lease, 10*time.Millisecond, maxLease),
		proc.Within("--grace (at least 1.1 times --lease)", c.Grace, c.Lease+c.Lease/10, maxGrace),
		proc.Within("--peer-timeout", c.PeerTimeout, 20*time.Millisecond, maxGrace),
		proc.Within("--slow-disk", c.SlowDisk, 10*time.Millisecond, maxGrace),
		proc.Within("--slow-request", c.SlowRequest, 0, time.Hour),
		proc.Within("--handover-timeout", c.HandoverTimeout, 0, time.Hour))
}

// checkBuffers validates the limits on buffered responses. Half of --buffered-mb is for list pages, and the other half
// must have room for one connection.
func checkBuffers(c Config) error {
	if c.BufferedPerConnMB < 1 || c.BufferedMB < 2*c.BufferedPerConnMB || c.BufferedMB > maxMB {
		return fmt.Errorf("%w: expected --buffered-per-conn-mb of at least 1, and --buffered-mb from twice "+
			"that to %d; found %d per connection and %d in total",
			proc.ErrSettings, maxMB, c.BufferedPerConnMB, c.BufferedMB)
	}

	return nil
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
