package lint

// cliWriter is what both an import and a restore may import.
var cliWriter = []string{"wire", "internal/proc", "shard", "wire/api", "client/httpapi", "internal/shell",
	"cli/progress", "cli/uniques", "cli/internal/command", "cli/internal/bulk", "cli/internal/preview"}

// cliRows describes the client and the command line.
var cliRows = map[string]row{
	"cli/userfile": {tool: true, imports: []string{"wire/api", "cli/moment", "cli/userfile/...",
		"internal/shell", "internal/ndjson"}},
	"cli/userfile/codec": {tool: true},
	"cli/userfile/fields": {tool: true, imports: []string{"wire", "shard", "shard/attributes", "cli/moment",
		"cli/userfile/members", "cli/userfile/systems"}},
	"cli/userfile/internal/lists": {tool: true, imports: []string{"cli/userfile/codec", "cli/userfile/fields",
		"cli/userfile/members", "cli/userfile/systems"}},
	"cli/userfile/members": {tool: true},
	"cli/userfile/systems": {tool: true, imports: []string{"cli/userfile/members", "internal/shell"}},
	"cli/userfile/merge": {tool: true, imports: []string{"shard/attributes", "wire/api", "cli/userfile/fields",
		"cli/userfile/members", "internal/shell"}},
	"cli/moment": {tool: true},

	"cli/backup": {tool: true, imports: []string{"wire", "shard", "shard/index", "wire/api", "client/httpapi", "cli/progress",
		"shard/attributes", "shard/edit", "cli/backup/...", "internal/scratch", "internal/shell"}},
	"cli/backup/manifest":  {tool: true, imports: []string{"shard"}},
	"cli/backup/directory": {tool: true, imports: []string{"shard", "wire/api", "cli/backup/manifest"}},
	"cli/uniques": {tool: true, imports: []string{"shard", "shard/attributes", "shard/unique", "wire/api",
		"cli/backup"}},
	"cli/internal/lookup": {tool: true, imports: []string{"shard", "shard/unique", "wire/api", "client/httpapi",
		"cli/userfile/members", "internal/shell"}},
	"cli/progress": {tool: true},

	"cli/internal/command": {tool: true, imports: []string{"shard", "internal/proc", "wire/api", "cli/backup/manifest",
		"cli/progress", "internal/ndjson"}},
	"cli/internal/bulk": {tool: true, imports: []string{"shard", "wire/api", "client/httpapi", "cli/uniques",
		"cli/internal/command"}},
	"cli/internal/preview": {tool: true, imports: []string{"shard/attributes", "wire/api", "cli/progress"}},
	"cli/internal/constraint": {tool: true, imports: []string{"shard", "wire/api", "client/httpapi", "cli/uniques",
		"cli/internal/bulk"}},
	"cli/internal/importer": {tool: true, imports: with(cliWriter, "internal/host", "shard/attributes", "cli/userfile/...",
		"cli/internal/lookup", "internal/ndjson", "internal/scratch")},
	"cli/internal/restore": {tool: true, imports: with(cliWriter, "internal/textfile", "cli/backup/...", "cli/moment",
		"cli/internal/constraint", "cli/userfile/systems")},
	"cli/internal/filtercheck": {tool: true, imports: []string{"shard", "shard/attributes", "shard/search", "wire/api"}},

	"client": {perPackage: "the Go client", imports: []string{"client/httpapi", "wire/api", "router",
		"shard", "shard/attributes", "shard/edit", "wire", "wire/certs", "internal/host", "wire/textapi"}},
	"client/clienttest": {perPackage: "the Go client", imports: []string{"client", "client/httpapi"}},
	"client/example":    {perPackage: "the example application", imports: []string{"client"}},
	"client/httpapi": {perPackage: "the Go client", imports: []string{"internal/host", "internal/textfile", "shard", "shard/feed",
		"shard/index", "wire/api"}},
	"cli": {tool: true, imports: with(gatewayBase, "wire/api", "client/httpapi", "cli/userfile/...", "cli/moment",
		"cli/backup", "cli/backup/directory", "cli/backup/manifest", "cli/progress",
		"shard/attributes", "shard/edit", "shard/search", "gateway/command", "internal/kafka", "cli/sink", "cli/dev",
		"internal/ndjson", "internal/scratch", "internal/shell", "cli/internal/...")},
	// The gateway links this one.
	"gateway/command": {tool: true, imports: []string{"gateway/aggregator", "client/httpapi", "wire/api", "internal/proc"}},
	"cli/dev": {tool: true, imports: []string{"shard", "internal/host", "internal/proc", "wire/textapi", "wire/api", "client/httpapi",
		"shard/index", "shard/readiness", "internal/shell"}},
	"cli/tandem": {tool: true, imports: []string{"cli"}},
	"cli/sink":   {tool: true, imports: []string{"internal/proc", "wire/api", "client/httpapi", "internal/kafka", "cli/progress"}},
}
