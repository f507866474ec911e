package status

import (
	"cmp"
	"slices"
	"time"

	"tandem/node/bus"
	"tandem/shard"
)

// Witness describes what a node stores as a witness, as STATUS reports it.
type Witness struct {
	Bytes    int64    `json:"bytes"`
	MaxBytes uint64   `json:"maxBytes"` // --witness-mb
	Shards   []Suffix `json:"shards"`
}

// Suffix describes the writes that a node stores as the witness of one shard.
type Suffix struct {
	Shard  int       `json:"shard"`
	Epoch  uint64    `json:"epoch"`          // 0 until the node has learned the views
	Since  time.Time `json:"since,omitzero"` // when this process learned that it is the witness
	Writes uint64    `json:"writes"`
	Bytes  int64     `json:"bytes"`
	Error  string    `json:"error,omitempty"` // why the witness stores no more writes
}

// Witnessing returns what this node stores as a witness, ordered by shard.
func Witnessing(node *bus.Node, handles *bus.Replicas) Witness {
	w := Witness{MaxBytes: node.Config.WitnessMB << 20, Shards: []Suffix{}}
	for _, info := range bus.InspectReplicas(handles) {
		r := &info.State
		if r.Keeping == nil || r.Known && !shard.IsWitness(r.View, node.Self) {
			continue
		}

		stored := &r.Keeping.Suffix
		suffix := Suffix{Shard: r.Shard, Epoch: r.View.Epoch, Since: info.Replication.Since.UTC(),
			Writes: stored.End - stored.Base, Bytes: stored.Bytes, Error: cmp.Or(r.Damage.Reason, r.Log.DiskError)}
		if suffix.Error == "" && r.Keeping.Full {
			suffix.Error = "the stored writes " + shard.SuffixOverLimit
		}

		w.Bytes += suffix.Bytes
		w.Shards = append(w.Shards, suffix)
	}

	slices.SortFunc(w.Shards, func(a, b Suffix) int { return a.Shard - b.Shard })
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
