package check

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/workload"
	"tandem/cli/dev"
	"tandem/wire/textapi"
)

var errNodes = errors.New("cannot query the nodes")

// ReplicaResult is the outcome of comparing the replicas of all shards.
type ReplicaResult struct {
	Shards  int
	Users   uint64
	Took    time.Duration
	Unequal []string // one description per mismatch
	Indexes IndexResult
	Unique  UniqueResult
	Err     error // set if the comparison could not be made
}

// ReplicaText formats a result for a terminal.
func ReplicaText(r ReplicaResult) string {
	if len(r.Unequal) == 0 {
		return fmt.Sprintf("digests     %d shards, %s: both replicas of each are equal (%v)\n",
			r.Shards, workload.UsersText(r.Users), load.RoundDuration(r.Took)) + indexesText(r.Indexes) + uniqueText(r.Unique)
	}

	return fmt.Sprintf("digests     %d of %d shards DIFFER:\n  %s\n",
		len(r.Unequal), r.Shards, strings.Join(r.Unequal, "\n  ")) + indexesText(r.Indexes) + uniqueText(r.Unique)
}

// ReplicaFailures lists the findings in r that fail a test of bench's own cluster. Besides differing replicas, wrong
// indexes and shared values, these are an index that a node had to rebuild, and a backfill that did not finish.
func ReplicaFailures(r ReplicaResult) []string {
	var failures []string
	if r.Err != nil || len(r.Unequal) > 0 {
		failures = append(failures, fmt.Sprintf("the replicas' digests differ or cannot be read: mismatches %v, error: %v",
			r.Unequal, r.Err))
	}

	return slices.Concat(failures, r.Indexes.Wrong, r.Indexes.Building, r.Indexes.Rebuilt, r.Unique.Wrong)
}

// ShardLocations returns, for each shard, the addresses of the nodes that have a replica of it. It omits learners, the
// incomplete replicas of a shard that is moving. If the cluster's nodes have changed, addrs need only include one of
// the current nodes.
func ShardLocations(addrs []string) (map[int][]string, error) {
	locations := map[int][]string{}
	for _, addr := range cluster.Follow(addrs) {
		replicas, err := dev.QueryJSON[[]textapi.Replica](addr, "SHARDS")
		if err != nil {
			return nil, fmt.Errorf("%w: send SHARDS to %s: %w", errNodes, addr, err)
		}

		for _, replica := range replicas {
			if replica.Role != "learner" {
				locations[replica.Shard] = append(locations[replica.Shard], addr)
			}
		}
	}

	return locations, nil
}

// Replicas compares the replicas of every shard, then each replica's indexes with its users, and then checks the unique
// constraints. Since a node may be starting or catching up, each step tries again after an error or a mismatch, until
// the timeout. An interruption does not end the retries, because a replica that is catching up would then count as
// different.
func Replicas(addrs []string, timeout time.Duration) ReplicaResult {
	start := time.Now()

	locations, err := ShardLocations(addrs)
	for err != nil && time.Since(start) < timeout {
		time.Sleep(load.RetryPause)
		locations, err = ShardLocations(addrs)
	}
	if err == nil && len(locations) == 0 {
		err = fmt.Errorf("%w: no node reports any shard", errNodes)
	}
	if err != nil {
		return ReplicaResult{Took: time.Since(start), Err: err}
	}

	result := ReplicaResult{Shards: len(locations)}
	for _, shard := range slices.Sorted(maps.Keys(locations)) {
		if shard > 0 && locations[shard-1] == nil {
			result.Unequal = append(result.Unequal, fmt.Sprintf("shard %d has no replica", shard-1))
		}

		users, mismatches := compareShard(shard, locations[shard])
		for len(mismatches) > 0 && time.Since(start) <= timeout {
			time.Sleep(load.RetryPause)
			if current, _ := ShardLocations(addrs); current[shard] != nil { // the shard may have moved
				locations[shard] = current[shard]
			}
			users, mismatches = compareShard(shard, locations[shard])
		}

		result.Users += users
		result.Unequal = append(result.Unequal, mismatches...)
	}

	result.Indexes = verifyIndexes(locations, timeout)
	result.Unique = verifyUnique(locations, timeout)
	result.Took = time.Since(start)

	return result
}

// compareShard checks that a shard has two replicas, with different roles and the same contents. users is the number of
// users on the first replica.
func compareShard(shard int, addrs []string) (users uint64, mismatches []string) {
	first := cluster.AskDigest(addrs[0], shard)

	for _, addr := range addrs[1:] {
		other := cluster.AskDigest(addr, shard)
		failed := first.Error != "" || other.Error != ""
		equal := first.LSN == other.LSN && first.Digest == other.Digest && first.Users == other.Users

		if failed || !equal || first.Role == other.Role {
			mismatches = append(mismatches,
				fmt.Sprintf("shard %d: %s %s; %s %s", shard, addrs[0], describeDigest(first), addr, describeDigest(other)))
		}
	}

	if len(addrs) != 2 {
		mismatches = append(mismatches, fmt.Sprintf("shard %d has replicas on %v, expected two nodes", shard, addrs))
	}

	return first.Users, mismatches
}

// describeDigest formats a replica's digest, or the error that it returned instead.
func describeDigest(d cluster.Digest) string {
	if d.Error != "" {
		return "fails: " + d.Error
	}

	records := workload.UsersText(d.Users)
	if d.Reservations > 0 {
		records += fmt.Sprintf(" and %d reservations", d.Reservations)
	}

	return fmt.Sprintf("(%s) has %s at LSN %d with the digest %s", d.Role, records, d.LSN, d.Digest)
}

// IndexResult is the outcome of comparing the indexes of all replicas with their users. Each string describes one
// replica.
type IndexResult struct {
	Correct  int      // number of indexes, over all replicas, that are complete and match the users
	Wrong    []string // an index differs from the users, or cannot be checked
	Building []string // an index is not complete yet
	Rebuilt  []string // the node had found an index wrong before this check, and rebuilt it
}

// verification is a node's response to VERIFY.
type verification struct {
	Correct, Building, Wrong []string
	Faults                   uint64
	Error                    string
}

// verifyIndexes checks the replicas at the given locations. Until the timeout, it tries again after an error and waits
// for backfills.
func verifyIndexes(locations map[int][]string, timeout time.Duration) (result IndexResult) {
	deadline := time.Now().Add(timeout)

	for _, shard := range slices.Sorted(maps.Keys(locations)) {
		for _, addr := range locations[shard] {
			// Do not retry once an index is reported as wrong: the node then rebuilds it, and a retry would hide the
			// fault.
			v := askVerification(addr, shard)
			for len(v.Wrong) == 0 && (v.Error != "" || len(v.Building) > 0) && time.Now().Before(deadline) {
				time.Sleep(load.RetryPause)
				v = askVerification(addr, shard)
			}

			replica := fmt.Sprintf("shard %d on %s: ", shard, addr)
			result.Correct += len(v.Correct)
			for _, name := range v.Wrong {
				result.Wrong = append(result.Wrong, replica+"the "+name+" index differs from the users; the node rebuilds it")
			}
			for _, name := range v.Building {
				result.Building = append(result.Building, replica+"the "+name+" index is still being built")
			}
			if v.Error != "" {
				result.Wrong = append(result.Wrong, replica+"the indexes cannot be checked: "+v.Error)
			}
			if v.Faults > 0 {
				result.Rebuilt = append(result.Rebuilt, replica+"an index was found wrong earlier; see the node's log")
			}
		}
	}

	return result
}

// askVerification has a node check the indexes of a shard.
func askVerification(addr string, shard int) verification {
	v, err := dev.QueryJSON[verification](addr, fmt.Sprintf("VERIFY %d", shard))
	if err != nil {
		return verification{Error: err.Error()}
	}

	return v
}

// indexesText formats a result for a terminal. It returns "" for a cluster without indexes.
func indexesText(r IndexResult) string {
	remarks := slices.Concat(r.Wrong, r.Building, r.Rebuilt)
	if r.Correct == 0 && len(remarks) == 0 {
		return ""
	}

	summary := fmt.Sprintf("verified    %d indexes on the replicas match their users", r.Correct)
	if len(r.Wrong) > 0 {
		summary += fmt.Sprintf(", %d DO NOT", len(r.Wrong))
	}

	return strings.Join(slices.Insert(remarks, 0, summary), "\n  ") + "\n"
}
