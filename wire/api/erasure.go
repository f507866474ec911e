package api

// ErasuresPath lists the erasures of a shard, and POST adds those of another cluster. PUT on a user's id below it
// erases that user.
const ErasuresPath = "/admin/erasures"

// MaxErasures limits the erasures in a page or a POST.
const MaxErasures = 1000

// ErasurePage is the response to GET on ErasuresPath.
type ErasurePage struct {
	Incarnation string    `json:"incarnation"` // as in IncarnationHeader
	Shards      int       `json:"shards"`
	Erasures    []Erasure `json:"erasures"`       // in log order
	Next        string    `json:"next,omitempty"` // the parameter "after" for the next page
	End         string    `json:"end,omitempty"`  // likewise for later erasures, unless the page is empty

	// Inherited has the erasures with a Cluster. A reader that took them for this cluster's would erase other users.
	Inherited []Erasure `json:"inherited,omitempty"`
}

// Erasure covers the versions of one user id up to a position in the log of its shard.
type Erasure struct {
	Hash  string `json:"hash"` // shard.ErasureHash of the id
	Epoch uint64 `json:"epoch"`
	LSN   uint64 `json:"lsn"`

	// Cluster is the incarnation of the cluster that made an inherited erasure. The position is in that one's log, so it
	// covers none of this cluster's versions.
	Cluster string `json:"cluster,omitempty"`
}
