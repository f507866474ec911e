package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"tandem/cli/dev"
	"tandem/wire/textapi"
)

var errNotInSync = errors.New("the cluster did not get back in sync")

// View is one shard's entry in a node's response to VIEW.
type View struct {
	Shard  int
	Epoch  uint64
	Leader string
	Backup string
	InSync bool

	Witness string // the node that stores the writes that the backup lacks; "" if there is none
}

// Alone reports whether the leader has neither an in-sync backup nor a witness, and so stores new writes on its own
// disk only.
func (v View) Alone() bool { return !v.InSync && v.Witness == "" }

// AskViews returns a node's views of all shards.
func AskViews(addr string) ([]View, error) {
	views, err := dev.QueryJSON[[]View](addr, "VIEW")
	if err != nil {
		return nil, fmt.Errorf("query VIEW on %s: %w", addr, err)
	}

	return views, nil
}

// AskSync returns a node's views of all shards, and a description of what is out of sync. The description is empty if
// every backup is in sync and none of the node's replicas reports an error.
func AskSync(addr string) (views []View, problem string) {
	views, err := AskViews(addr)
	if err != nil {
		return nil, err.Error()
	}
	for _, v := range views {
		if !v.InSync {
			return views, fmt.Sprintf("%s reports that backup %s of shard %d is not in sync", addr, v.Backup, v.Shard)
		}
	}

	replicas, err := dev.QueryJSON[[]textapi.Replica](addr, "SHARDS")
	if err != nil {
		return views, fmt.Sprintf("query SHARDS on %s: %v", addr, err)
	}
	for _, r := range replicas {
		if r.Error != "" {
			return views, fmt.Sprintf("%s reports an error for shard %d: %s", addr, r.Shard, r.Error)
		}
	}
	return views, ""
}

// AwaitSync waits until all nodes agree on the view of every shard and every backup is in sync. If that takes longer
// than limit, it returns an error that describes what is still out of sync.
func AwaitSync(addrs []string, limit time.Duration) error {
	for deadline := time.Now().Add(limit); ; time.Sleep(20 * time.Millisecond) {
		var all [][]View
		var problem string
		for _, addr := range addrs {
			var views []View
			views, problem = AskSync(addr)
			if problem != "" {
				break
			}
			all = append(all, views)
		}
		problem = cmp.Or(findDisagreement(addrs, all), problem)

		if problem == "" {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%w within %v: %s", errNotInSync, limit, problem)
		}
	}
}

// findDisagreement describes the first difference between the views of the first node and those of another, or returns
// "" if all nodes have the same views.
func findDisagreement(addrs []string, all [][]View) string {
	for i, views := range all {
		first := all[0]
		for s := range min(len(views), len(first)) {
			if views[s] != first[s] {
				return fmt.Sprintf("%s sees %+v, %s sees %+v", addrs[0], first[s], addrs[i], views[s])
			}
		}
		if len(views) != len(first) {
			return fmt.Sprintf("%s sees %d shards, %s sees %d", addrs[0], len(first), addrs[i], len(views))
		}
	}
	return ""
}

// Digest is a node's response to DIGEST.
type Digest struct {
	Shard  int
	Role   string
	Users  uint64
	LSN    uint64
	Digest string // of the users and the reservations
	Error  string

	Reservations uint64
}

// AskDigest queries a node for the digest of a shard. A failure is reported in Digest.Error.
func AskDigest(addr string, shard int) Digest {
	d, err := dev.QueryJSON[Digest](addr, fmt.Sprintf("DIGEST %d", shard))
	if err != nil {
		d.Error = err.Error()
	}
	return d
}
