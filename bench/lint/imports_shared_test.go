package lint

// programBase is the protocol, and what a process needs from its machine.
var programBase = []string{"wire", "wire/certs", "wire/peer", "wire/textapi", "internal/host", "internal/proc", "internal/textfile"}

// sharedRows describes the packages that all programs build on.
var sharedRows = map[string]row{
	capabilities: {pure: true},

	"internal/unpack":  {pure: true},
	"internal/delays":  {},
	"internal/ndjson":  {},
	"internal/shell":   {pure: true},
	"internal/scratch": {tool: true},

	"internal/fieldtest": {tool: true},
	"internal/slow":      {tool: true},

	"wire":              {imports: []string{"shard", "shard/search"}},
	"internal/textfile": {},
	"wire/textapi":      {imports: []string{"shard", "shard/readiness", "internal/shell"}},
	"internal/host":     {},
	"internal/proc":     {imports: []string{"internal/host", "internal/textfile", "internal/ndjson"}},
	"wire/certs":        {imports: []string{"internal/host", "internal/textfile", "shard"}},
	"wire/peer":         {imports: []string{"wire", "internal/host", "wire/certs", "shard"}},

	"shard": {pure: true, imports: []string{"internal/shell",
		"shard/internal/base", "shard/space", "shard/readiness"}},
	"shard/admit": {pure: true},
	"shard/index": {pure: true, imports: []string{"shard", "shard/attributes", "shard/search"}},
	"shard/feed":  {pure: true, imports: []string{"shard"}},
	"shard/lag":   {pure: true, imports: []string{"shard"}},
	"shard/lease": {pure: true, imports: []string{"shard", "shard/lag", "shard/diskhealth"}},
	"shard/replica": {pure: true, imports: []string{"shard", "shard/attributes", "shard/index", "shard/lag", "shard/unique",
		"shard/space", "shard/edit", "shard/search"}},
	"shard/views": {pure: true, imports: []string{"shard", "shard/index", "shard/lag", "internal/unpack",
		"shard/readiness"}, libraries: []string{raft}},
	"shard/healing":  {pure: true, imports: []string{"shard", "shard/replica", "shard/views", "shard/space"}},
	"shard/pipeline": {pure: true},
	"shard/spare":    {pure: true, imports: []string{"shard"}},
	"shard/sim":      {},

	"shard/internal/base": {pure: true},
	"shard/space":         {pure: true, imports: []string{"shard/internal/base"}},
	"shard/readiness":     {pure: true, imports: []string{"shard/internal/base"}},
	"shard/diskhealth":    {pure: true, imports: []string{"shard/internal/base"}},
	"shard/walcheck":      {pure: true, imports: []string{"shard/internal/base"}},

	"shard/attributes": {pure: true, imports: []string{"shard"}},
	"shard/unique":     {pure: true, imports: []string{"shard", "shard/attributes"}},
	"shard/search":     {pure: true, imports: []string{"shard", "shard/attributes", "shard/unique"}},
	"shard/edit":       {pure: true, imports: []string{"shard", "shard/attributes", "shard/search", "shard/unique"}},
}
