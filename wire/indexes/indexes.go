// Package indexes declares the JSON responses of the text commands that inspect and change a cluster's indexes. Any
// node that has learned the views responds to them.
//
//	INDEX LIST           List
//	INDEX SAMPLE         Sample
//	INDEX CREATE name    Result
//	INDEX DROP name      Result
//
// CREATE and DROP respond once the change is in the cluster state, or after resize.Timeout. They do not wait for the
// replicas.
package indexes

// List is the response to INDEX LIST.
type List struct {
	Revision uint64  `json:"revision"` // increases with every change; 0 if the cluster never had an index
	Indexes  []Index `json:"indexes"`  // every index that exists in this release, enabled or not

	Unsupported string `json:"unsupported,omitempty"` // why the cluster cannot have indexes yet
}

// Index describes one index on the responding node.
type Index struct {
	Name     string    `json:"name"`
	Enabled  bool      `json:"enabled"`
	Replicas []Replica `json:"replicas"` // one for each replica on the node, in shard order
}

// Replica describes the state of an index in one replica of a shard.
type Replica struct {
	Shard    int     `json:"shard"`
	Leads    bool    `json:"leads"`
	Progress float64 `json:"progress"` // the fraction of the replica's users that is indexed so far
	Ready    bool    `json:"ready"`    // the index serves queries
	Users    uint64  `json:"users"`    // number of users in the replica
	Bytes    uint64  `json:"bytes"`    // size of the index in table files, which excludes recent writes
}

// Sample is the response to INDEX SAMPLE. It gives the size in bytes of a sample of the node's users, from which the
// size of an index can be projected. The sizes on disk are estimates for one replica, after compaction.
type Sample struct {
	Users   uint64            `json:"users"`
	JSON    uint64            `json:"json"`
	Stored  uint64            `json:"stored"`  // size of the users on disk, without indexes
	Indexes map[string]uint64 `json:"indexes"` // size of each index on disk, by name
}

// Result is the response to INDEX CREATE and INDEX DROP.
type Result struct {
	Error string `json:"error,omitempty"`
	Code  string `json:"code,omitempty"` // with Error: one of the codes of resize.Result

	Revision uint64 `json:"revision"` // List.Revision after the command
	Changed  bool   `json:"changed"`  // false if the index already was as requested
}
