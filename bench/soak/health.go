package soak

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/fault"
	"tandem/bench/load"
	"tandem/bench/target"
	"tandem/cli/dev"
	"tandem/client/httpapi"
	"tandem/wire/api"
)

// restPeriod is how long no log may grow before the users count as final. It exceeds the gateway's deadline.
const restPeriod = 1200 * time.Millisecond

// atRest returns a function for await. It succeeds once the cluster is in full health and has executed every write that
// got no response.
func atRest(s scene) func() error {
	var ends []uint64
	var since time.Time

	return func() error {
		_, overview, err := httpapi.Status(s.gateway)
		if err != nil {
			return err
		}

		var now []uint64
		for _, shard := range overview.Shards {
			now = append(now, shard.LSN)
		}
		if !slices.Equal(now, ends) {
			ends, since = now, time.Now()
		}

		if err = checkHealth(overview); err == nil && time.Since(since) < restPeriod {
			return errors.New("the logs still grow without any load")
		}
		return err
	}
}

// checkHealth returns what keeps a cluster from full health.
func checkHealth(o api.Overview) error {
	if o.Health != api.HealthOK || o.NodeOperation != nil {
		return fmt.Errorf("the cluster is %s: %+v, operation: %+v", o.Health, o.Findings, o.NodeOperation)
	}
	for _, shard := range o.Shards {
		if !shard.Served || !shard.InSync {
			return fmt.Errorf("shard %d is not served by two replicas: %+v", shard.Shard, shard)
		}
	}
	for _, node := range o.Nodes {
		if node.Disk.Size != diskBytes {
			return fmt.Errorf("%s reports a disk of %d bytes instead of the simulated one", node.Name, node.Disk.Size)
		}
	}
	return nil
}

// compareReplicas checks that the cluster lists exactly its users, and that the replicas and their indexes agree.
func compareReplicas(s scene) (finalCheck, error) {
	return func(all users) error {
		if err := compareList(s, s.site.Plan, all); err != nil {
			return err
		}

		var addrs []string
		err := await(s, "agreement on the views", func() error {
			addrs = cluster.Addresses(s.site.Plan)
			return cluster.AwaitSync(addrs, 0)
		})
		if err != nil {
			return err
		}

		result := check.Replicas(addrs, s.SyncTimeout)
		if failures := check.ReplicaFailures(result); len(failures) > 0 {
			return fmt.Errorf("%q", failures)
		}
		s.did[didCompare] += result.Shards
		return nil
	}, nil
}

// compareList checks that a cluster lists exactly the given users.
func compareList(s scene, plan dev.Plan, all users) error {
	c := target.NewClient(target.Service{URL: "http://" + plan.HTTP}, 1, true, requestTimeout, time.Now())
	defer c.Close()

	if mismatch := load.VerifyList(s.ctx, c, all, 0); mismatch != "" {
		return errors.New(mismatch)
	}
	return nil
}

// alarming matches what no process may log: a panic, even a recovered one, and a report of a corrupt or stale store,
// which none of the faults causes.
var alarming = regexp.MustCompile(`panic|fatal error: |the store is an old copy|` + fault.CorruptionPattern.String())

// readLogs checks what the processes have logged during the round.
func readLogs(s scene) (finalCheck, error) {
	pattern := filepath.Join(s.site.Plan.Dir, "*.log")
	return func(users) error {
		paths, _ := filepath.Glob(pattern) // the pattern is well-formed
		for _, path := range paths {
			if err := readLog(path, s.logged); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

// readLog reads a log from its offset in read, which it advances, and returns the first alarming line as an error.
func readLog(path string, read map[string]int64) error {
	log, err := os.Open(path)
	if err != nil {
		return err
	}
	defer log.Close()
	if _, err = log.Seek(read[path], 0); err != nil {
		return err
	}

	for lines := bufio.NewReader(log); ; {
		line, err := lines.ReadBytes('\n')
		if alarming.Match(line) {
			return fmt.Errorf("%s: %.500s", path, line)
		}
		if err != nil { // an incomplete line is read again next time
			return nil
		}
		read[path] += int64(len(line))
	}
}
