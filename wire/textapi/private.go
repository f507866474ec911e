package textapi

// PrivateList is the response to PRIVATE LIST.
type PrivateList struct {
	Revision uint64        `json:"revision"` // a higher one is more recent
	Keys     []string      `json:"keys"`
	Serves   []ServedShard `json:"serves"`
}

// ServedShard is a shard that the responding node serves as its leader, in the latest view that it knows.
type ServedShard struct {
	Shard  int  `json:"shard"`
	Backup int  `json:"backup"` // a node number
	InSync bool `json:"inSync"`
}
