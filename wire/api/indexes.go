package api

import "tandem/shard"

// ClusterIndexes is the response to GET /admin/indexes.
type ClusterIndexes struct {
	Revision    uint64        `json:"revision"` // increases with every create and drop
	Shards      int           `json:"shards"`
	Users       uint64        `json:"users"` // extrapolated if some shard has no reachable replica
	Indexes     []IndexStatus `json:"indexes"`
	Unreachable []NodeFailure `json:"unreachable"` // the nodes that did not report; their replicas are not counted

	Unique         []ConstraintStatus `json:"unique"`
	UniqueRevision uint64             `json:"uniqueRevision"` // like Revision, for Unique
}

// IndexList names the enabled indexes and constraints, as --indexes does.
func IndexList(all ClusterIndexes) (names []string) {
	for _, index := range all.Indexes {
		if index.State != IndexOff && index.State != IndexDropping {
			names = append(names, index.Name)
		}
	}
	for _, c := range all.Unique {
		if c.State != ConstraintDropping {
			names = append(names, c.Field+shard.UniqueSuffix)
		}
	}

	return names
}

// IndexStatus describes one index. Only email and group have one while they are off.
type IndexStatus struct {
	Name          string  `json:"name"`
	State         string  `json:"state"`
	Done          float64 `json:"done"`          // mean progress of all replicas, from 0 to 1
	ReadyReplicas int     `json:"readyReplicas"` // the replicas on which the index is ready; each shard has two
	ReadyShards   int     `json:"readyShards"`   // the shards with at least one ready replica
	Bytes         uint64  `json:"bytes"`         // the index's size in RocksDB's files, summed over all replicas
}

// The values of IndexStatus.State.
const (
	IndexOff      = "off"
	IndexBuilding = "building"
	IndexPartial  = "partial" // ready on every replica that has reported, but some replicas have not reported
	IndexReady    = "ready"
	IndexDropping = "dropping" // disabled, but some replica has not deleted it yet
)

// NodeFailure names a node that did not respond to a query, and gives the reason.
type NodeFailure struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// IndexChange is the response to PUT and DELETE /admin/indexes/{name}, and likewise /admin/unique/{field}.
type IndexChange struct {
	Applied    bool             `json:"applied"`  // false for a dry run
	Changed    bool             `json:"changed"`  // false if the index was already enabled, or already dropped
	Revision   uint64           `json:"revision"` // GET /admin/indexes shows the change from this revision on
	Projection *IndexProjection `json:"projection,omitempty"`
}

// IndexProjection is the disk space that a cluster would need with an index, on both replicas and after compaction.
type IndexProjection struct {
	Users      uint64  `json:"users"`
	JSONBytes  uint64  `json:"jsonBytes"`  // the size of all users, encoded as JSON
	IndexBytes uint64  `json:"indexBytes"` // the size of this index, or of this constraint's reservations
	TotalBytes uint64  `json:"totalBytes"` // the size of the users, all indexes and reservations, and retained events
	Ratio      float64 `json:"ratio"`      // TotalBytes / JSONBytes; 0 without users
	NeedsForce bool    `json:"needsForce"`
	Warning    string  `json:"warning,omitempty"` // see shard.JudgeSpace
}
