package api

// ErasuresPath lists the erasures of a shard. PUT on a user's id below it erases that user.
const ErasuresPath = "/admin/erasures"

// ErasurePage is the response to GET on ErasuresPath.
type ErasurePage struct {
	Incarnation string    `json:"incarnation"` // as in IncarnationHeader
	Shards      int       `json:"shards"`
	Erasures    []Erasure `json:"erasures"`       // in log order
	Next        string    `json:"next,omitempty"` // the parameter "after" for the next page
}

// Erasure covers the versions of one user id up to a position in the log of its shard.
type Erasure struct {
	Hash  string `json:"hash"` // shard.ErasureHash of the id
	Epoch uint64 `json:"epoch"`
	LSN   uint64 `json:"lsn"`
}
