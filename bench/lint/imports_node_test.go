package lint

// nodeBase is what every package above the storage layer may import.
var nodeBase = with(programBase, "shard", "shard/replica", "shard/lease", "shard/views", "shard/index", "shard/lag",
	"shard/attributes", "shard/search", "shard/unique", "shard/healing", "shard/admit", "node/store", "node/wal",
	"shard/space", "shard/diskhealth", "shard/readiness", "shard/walcheck", "internal/delays", "internal/ndjson",
	"node/wal/format", "node/internal/durable")

var nodeRows = map[string]row{
	"node/wal/format": {pure: true},
	"node/wal": {imports: []string{"shard/space", "shard/walcheck", "node/wal/format", "node/internal/durable"},
		banned: []string{"net"}},
	"node/store": {imports: []string{"shard", "shard/replica", "shard/views", "shard/index", "node/wal",
		"node/wal/format", "node/internal/durable", "internal/shell", "internal/unpack", "shard/space", "shard/walcheck"},
		libraries: []string{rocksDB}, banned: []string{"net"}},
	"node/migrate": {tool: true, imports: []string{"shard", "shard/views", "node/store", "internal/proc", "internal/unpack",
		"node/internal/durable"},
		libraries: []string{rocksDB, raft}, banned: []string{"net"}},
	"node/recovery": {tool: true, imports: []string{"shard", "shard/views", "shard/index", "node/store", "node/wal",
		"wire", "internal/shell", "shard/walcheck"}, banned: []string{"net"}},

	"node/internal/cgroup":  {},
	"node/internal/durable": {},

	"node/config":     {imports: with(nodeBase, "node/internal/cgroup")},
	"node/bus":        {imports: with(nodeBase, "node/config")},
	"node/disk":       {imports: with(nodeBase, "node/bus", "shard/pipeline")},
	"node/walk":       {imports: with(nodeBase, "node/bus")},
	"node/reserve":    {imports: with(nodeBase, "node/bus")},
	"node/purge":      {imports: with(nodeBase, "node/bus")},
	"node/replicas":   {imports: with(nodeBase, "node/bus", "node/walk")},
	"node/links":      {imports: with(nodeBase, "node/bus", "node/config", "node/disk")},
	"node/leadership": {imports: with(nodeBase, "node/bus", "node/links")},
	"node/status":     {imports: with(nodeBase, "node/bus", "node/config")},
	"node/admin":      {imports: with(nodeBase, "node/bus", "node/config", "node/disk", "node/status", "node/walk")},
	"node/server":     {imports: with(nodeBase, "node/admin", "node/bus", "node/reserve", "node/walk", "shard/edit")},
	"node/startup":    {imports: with(nodeBase, "node/bus", "node/config", "node/disk", "node/links")},

	"node/offline":  {tool: true, imports: with(nodeBase, "node/migrate", "node/recovery", "internal/shell")},
	"node/nodetest": {tool: true, imports: with(nodeBase, "node/bus", "node/config")},
	"node/certtool": {tool: true, imports: with(programBase, "shard", "node/internal/machines", "internal/shell")},

	"node/internal/machines": {tool: true, imports: programBase},

	"node": {imports: with(nodeBase, "node/...")},
}
