package status

import (
	"cmp"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/healing"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire/textapi"
)

// Replica is the status of a local replica, as SHARDS reports it.
type Replica struct {
	Shard      int    `json:"shard"`
	Role       string `json:"role"`
	Peer       string `json:"peer"`
	Epoch      uint64 `json:"epoch"`
	InSync     bool   `json:"inSync"`
	LSN        uint64 `json:"lsn"`
	Users      uint64 `json:"users"`
	Bytes      uint64 `json:"bytes"`            // size on disk, including the writes that RocksDB has yet to get
	RawBytes   uint64 `json:"rawBytes"`         // Bytes before compression; only SHARDS sets the two
	Lag        uint64 `json:"lag,omitempty"`    // on a leader: writes that its backup has not stored
	NotServing bool   `json:"stands,omitempty"` // the replica must not serve requests now
	// Recovering means that it has not served for less time than a takeover may need at the measured lag.
	Recovering bool `json:"recovering,omitempty"`
	// Error is why the replica is not serving or cannot be read, or why the shard rejects writes.
	Error       string    `json:"error,omitempty"`
	LegacyError string    `json:"trouble,omitempty"` // the first release's name for Error
	Scrubbed    time.Time `json:"scrubbed,omitzero"` // when the two replicas were last compared
	Differs     string    `json:"differs,omitempty"` // how the two replicas differ; "" if they do not

	Reservations uint64 `json:"reservations,omitempty"` // of unique values, including stale ones

	// These fields are empty while the replica is being moved to this node, and until the node has learned the views.
	Replication string    `json:"replication,omitempty"` // in_sync, witnessed or alone
	Copies      int       `json:"copies,omitempty"`      // usable copies of the latest writes
	Witness     string    `json:"witness,omitempty"`
	Since       time.Time `json:"since,omitzero"` // when this process learned that the shard is witnessed or alone
	// WhyAlone is why a leader has neither an in-sync backup nor a witness.
	WhyAlone string `json:"whyAlone,omitempty"`
	// NoTakeover is why a backup could not take over, even with the witness's writes.
	NoTakeover string `json:"noTakeover,omitempty"`

	Progress healing.Progress `json:"progress,omitzero"` // only on a leader

	Building map[string]float64 `json:"building,omitempty"` // the progress of each enabled index that is not ready

	Indexes     map[string]ReplicaIndex `json:"-"` // by name; a field index only if it has records
	IndexFaults uint64                  `json:"-"` // how often an index was found to differ from the users

	Unwritten  uint64                `json:"-"` // bytes of the writes that RocksDB has yet to get
	Requests   textapi.RequestCounts `json:"-"`
	ViewCounts bus.ViewCounts        `json:"-"`
	State      replica.State         `json:"-"`
	now        int64                 // when State was taken, in ns on the node's clock
}

// unknownRole is the role of a replica until the node has learned the views.
const unknownRole = "unknown"

// LearnerRole is the role of a replica that is being filled to replace a backup.
const LearnerRole = "learner"

// Learners returns the status of the local learner replicas.
func Learners(handles *bus.Replicas) []Replica {
	var list []Replica
	for _, info := range bus.InspectReplicas(handles) {
		if r := &info.State; r.Standing == replica.Learning {
			list = append(list, Replica{Shard: r.Shard, Role: LearnerRole, Peer: r.Peer, Epoch: r.View.Epoch,
				LSN: r.Log.Applied, Users: info.Users, Reservations: info.Reserved, State: *r})
		}
	}

	return list
}

// Replicas returns the status of the local leaders and backups, ordered by shard. A witness is not a replica;
// see Witnessing.
func Replicas(node *bus.Node, handles *bus.Replicas) []Replica {
	list := []Replica{}
	for _, info := range bus.InspectReplicas(handles) {
		r := &info.State
		restartedWitness := !r.Known && r.Keeping != nil && r.Log.Applied == 0
		lacksRole := r.Known && !replica.HasRole(r)
		if r.Standing == replica.Learning || lacksRole || restartedWitness {
			continue
		}

		entry := Replica{Shard: r.Shard, Role: bus.RoleName(r.View.Leader == node.Self), Peer: r.Peer,
			Epoch: r.View.Epoch, InSync: r.View.InSync, LSN: r.Log.Applied, Users: info.Users, Error: r.Log.DiskError,
			Reservations: info.Reserved, Requests: info.Requests, ViewCounts: info.ViewCounts, State: *r, now: info.Now,
			Unwritten: info.Unwritten}
		if r.Known {
			entry.Replication = shard.ReplicationOf(r.View)
			if shard.Witnessed(r.View) {
				entry.Witness = bus.NodeName(node, r.View.Witness.Node)
			}
			describeReplication(&entry, info.Replication)
		} else {
			entry.Role = unknownRole
		}
		if entry.Role == bus.RoleLeader {
			entry.Lag = backupLag(r, info.ViewCounts.PeerStored)
			entry.Progress = healing.ProgressOf(r, info.Users+info.Reserved, entry.Lag)
		}

		// Error is the first that applies of a disk error, a read error, a reason not to serve, the backup's error.
		if entry.Error == "" && r.ReadError != "" {
			entry.Error = "cannot read a user: " + r.ReadError
		}
		reason := replica.NotAccepting(r, info.Now)
		entry.NotServing = reason != ""
		entry.Recovering = entry.NotServing && replica.IsRecovering(r, info.Now)
		entry.Error = cmp.Or(entry.Error, reason)
		if entry.Error == "" && r.View.Leader == node.Self {
			entry.Error = r.Leading.BackupError
		}
		entry.LegacyError = entry.Error

		if r.Scrub.Compared > 0 {
			entry.Scrubbed = time.UnixMilli(r.Scrub.Compared).UTC()
		}
		entry.Differs = r.Scrub.Dispute
		describeIndexes(&entry, &info, views.EnabledIndexes(node.State.Load()))

		list = append(list, entry)
	}

	slices.SortFunc(list, func(a, b Replica) int { return a.Shard - b.Shard })
	return list
}

// backupLag returns how many writes a leader's backup has not stored, as far as the leader knows. Until the leader has
// compared its log with the backup's, the result is an estimate. It then counts the writes since the backup's last
// report (the LSN lastReported), or since this node became the leader if that is later.
func backupLag(r *replica.State, lastReported uint64) uint64 {
	stored := r.Stream.PeerStored
	if !r.Stream.Agreed && !r.Repair.Compared {
		stored = max(stored, lastReported, r.Leading.Takeover)
	}

	return r.Leading.Sequenced - min(r.Leading.Sequenced, stored)
}

// Totals returns the node's counts since start-up. They include the replicas that have moved away, so that they never
// decrease.
func Totals(handles *bus.Replicas) (requests textapi.RequestCounts, views bus.ViewCounts) {
	for _, loop := range handles.Loops {
		for _, info := range bus.Query(loop.Inspect) {
			requests = AddCounts(requests, info.Requests)
			views.LeasesLost += info.ViewCounts.LeasesLost
			views.SingleCopyWrites += info.ViewCounts.SingleCopyWrites
			for change, n := range info.ViewCounts.Changes {
				views.Changes[change] += n
			}
		}
	}

	return requests, views
}

// AddCounts returns the sum of two sets of request counts.
func AddCounts(a, b textapi.RequestCounts) textapi.RequestCounts {
	return textapi.RequestCounts{Get: a.Get + b.Get, Write: a.Write + b.Write, Count: a.Count + b.Count,
		List: a.List + b.List, Append: a.Append + b.Append}
}

// Witnessing returns what this node stores as a witness, ordered by shard.
func Witnessing(wiring *bus.Wiring) textapi.Witness {
	node := &wiring.Node
	w := textapi.Witness{
		MaxBytes: node.Config.WitnessMB << 20,
		Shards:   []textapi.Suffix{},
		Pressed:  *wiring.Pressed.Load(),
	}
	for _, info := range bus.InspectReplicas(&wiring.Replicas) {
		r := &info.State
		lostRole := r.Known && !shard.IsWitness(r.View, node.Self)
		if r.Keeping == nil || lostRole {
			continue
		}

		stored := &r.Keeping.Suffix
		suffix := textapi.Suffix{Shard: r.Shard, Epoch: r.View.Epoch, Since: info.Replication.Since.UTC(),
			Writes: stored.End - stored.Base, Bytes: stored.Bytes, Error: cmp.Or(r.Damage.Reason, r.Log.DiskError)}
		if suffix.Error == "" && r.Keeping.Full {
			suffix.Error = "the stored writes " + shard.SuffixOverLimit
		}

		w.Bytes += suffix.Bytes
		w.Shards = append(w.Shards, suffix)
	}

	slices.SortFunc(w.Shards, func(a, b textapi.Suffix) int { return a.Shard - b.Shard })
	return w
}

// describeReplication fills in how the writes of a replica's shard are stored. The replica must know its view.
func describeReplication(entry *Replica, observed bus.Replication) {
	r := &entry.State
	entry.Copies = 2
	if !r.View.InSync {
		entry.Since = observed.Since.UTC()
	}

	switch {
	case shard.Witnessed(r.View):
		entry.NoTakeover = shard.WhyNoTakeover(r.Backing.Fetch.Fit)
	case shard.Alone(r.View) && r.View.Leader == r.Self:
		entry.WhyAlone = observed.WhyAlone
	}

	if shard.Alone(r.View) || entry.NoTakeover != "" {
		entry.Copies = 1
	}
}
