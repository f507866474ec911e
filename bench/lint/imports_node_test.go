package lint

// nodeBase is what every package above the storage layer may import.
var nodeBase = []string{"wire/...", "shard", "shard/replica", "shard/lease", "shard/views", "node/store", "node/wal"}

var nodeRows = map[string]row{
	"node/wal": {pure: true},
	"node/store": {imports: []string{"shard", "shard/replica", "shard/views", "node/wal"},
		libraries: []string{rocksDB}, banned: []string{"net"}},
	"node/migrate": {tool: true, imports: []string{"shard", "shard/views", "node/store", "wire/proc"},
		libraries: []string{rocksDB, raft}, banned: []string{"net"}},
	"node/restore": {tool: true, imports: []string{"shard", "shard/views", "node/store", "node/wal", "wire"},
		banned: []string{"net"}},

	"node":          {imports: with(nodeBase, "node/...")},
	"node/bus":      {imports: nodeBase},
	"node/disk":     {imports: with(nodeBase, "node/bus")},
	"node/replicas": {imports: with(nodeBase, "node/bus")},
	"node/peers":    {imports: with(nodeBase, "node/bus", "node/disk")},
	"node/server":   {imports: with(nodeBase, "node/bus", "node/disk", "node/peers")},
	"node/admin":    {imports: with(nodeBase, "node/bus", "node/disk", "node/peers", "node/server")},
	"node/certs":    {tool: true, imports: []string{"wire/...", "shard"}},
}
