package status

import (
	"cmp"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/shard/replica"
)

// Replica is a replica in a line of text.
type Replica struct {
	Shard      int    `json:"shard"`
	Role       string `json:"role"`
	Peer       string `json:"peer"`
	Epoch      uint64 `json:"epoch"`
	InSync     bool   `json:"inSync"`
	LSN        uint64 `json:"lsn"`
	Users      uint64 `json:"users"`
	Lag        uint64 `json:"lag,omitempty"`    // of a leader: writes that its backup has not stored
	NotServing bool   `json:"stands,omitempty"` // it may not answer for its shard
	// why it answers nothing or cannot be read, or why the pair takes no writes
	Error       string            `json:"error,omitempty"`
	LegacyError string            `json:"trouble,omitempty"` // Error, under the name that the first release gave it
	Scrubbed    time.Time         `json:"scrubbed,omitzero"` // when the two replicas were last compared
	Differs     string            `json:"differs,omitempty"` // how they differ
	Requests    bus.RequestCounts `json:"-"`
	ViewCounts  bus.ViewCounts    `json:"-"`
	State       replica.State     `json:"-"`
	now         int64             `json:"-"`
}

// unknownRole is what a replica is until the views are learnt.
const unknownRole = "unknown"

// Replicas asks every replica held here how it is.
func Replicas(node *bus.Node, handles *bus.Replicas) []Replica {
	list := []Replica{}
	for _, i := range bus.InspectReplicas(handles) {
		r := &i.State
		h := Replica{Shard: r.Shard, Role: bus.RoleNames[r.View.Leader == node.Self], Peer: r.Peer, Epoch: r.View.Epoch,
			InSync: r.View.InSync, LSN: r.Log.Applied, Users: i.Users,
			Error: r.Log.DiskError, Requests: i.Requests, ViewCounts: i.ViewCounts, State: *r, now: i.Now}
		if !r.Known {
			h.Role = unknownRole
		}
		if h.Role == bus.RoleNames[true] {
			h.Lag = lagOf(r, i.ViewCounts.PeerStored)
		}
		if h.Error == "" && r.ReadError != "" {
			h.Error = "a user cannot be read: " + r.ReadError
		}
		reason := replica.NotServing(r, i.Now)
		h.NotServing, h.Error = reason != "", cmp.Or(h.Error, reason)
		if h.Error == "" && r.View.Leader == node.Self {
			h.Error = r.Leading.BackupError
		}
		h.LegacyError = h.Error
		if r.Scrub.Compared > 0 {
			h.Scrubbed = time.UnixMilli(r.Scrub.Compared).UTC()
		}
		h.Differs = r.Scrub.Dispute
		list = append(list, h)
	}
	slices.SortFunc(list, func(a, b Replica) int { return a.Shard - b.Shard })
	return list
}

// lagOf returns how many writes a leader's backup has not stored, as far as the leader knows. Until their logs are
// compared that is what came since the backup was heard last (before), or since this node became the leader.
func lagOf(r *replica.State, before uint64) uint64 {
	stored := r.Stream.PeerStored
	if !r.Stream.Agreed && !r.Repair.Compared {
		stored = max(stored, before, r.Leading.Takeover)
	}
	return r.Leading.Next - min(r.Leading.Next, stored)
}

// AddCounts adds up what two replicas have answered.
func AddCounts(a, b bus.RequestCounts) bus.RequestCounts {
	return bus.RequestCounts{Get: a.Get + b.Get, Write: a.Write + b.Write, Count: a.Count + b.Count,
		List: a.List + b.List, Append: a.Append + b.Append}
}

// Repair is the repair of a backup in a line of text.
type Repair struct {
	Shard       int     `json:"shard"`
	Backup      string  `json:"backup"`
	Snapshot    bool    `json:"snapshot"` // the whole shard is sent, as the log does not reach back
	Done        uint64  `json:"done"`     // writes
	Remaining   uint64  `json:"toGo"`     // writes
	Rate        float64 `json:"perSecond"`
	SecondsLeft float64 `json:"secondsLeft"`
}

// Repairs lists what this node, as leader, is repairing.
func Repairs(node *bus.Node, held []Replica) []Repair {
	list := []Repair{}
	for _, h := range held {
		r := &h.State
		if r.View.Leader != node.Self || r.View.InSync || !r.Repair.Compared || r.Repair.Blocked {
			continue
		}
		done, took := float64(r.Stream.PeerStored+1)-float64(r.Repair.First), float64(h.now-r.Repair.Since)/1e9
		one := Repair{Shard: h.Shard, Backup: r.Peer, Snapshot: r.Repair.Snapshot,
			Remaining: r.Leading.Next - min(r.Leading.Next, r.Stream.PeerStored)}
		one.Done = uint64(max(0, done))
		if done > 0 && took > 0 {
			one.Rate = done / took
			one.SecondsLeft = float64(one.Remaining) / one.Rate
		}
		list = append(list, one)
	}
	return list
}
