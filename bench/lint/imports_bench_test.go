package lint

// benchBase is what every package of the load generator may import.
var benchBase = []string{"wire", "internal/host", "internal/proc", "shard", "cli/dev", "bench/cluster", "bench/httpload"}

// benchLoad adds the packages that generate and send load.
var benchLoad = with(benchBase, "bench/rig", "bench/workload", "bench/target", "bench/load")

var benchRows = map[string]row{
	"bench/cluster": {imports: []string{"shard", "wire", "internal/host", "internal/proc", "wire/textapi", "cli/dev",
		"node/wal/format"}},
	"bench/httpload": {imports: []string{"bench/internal/httpresponse"}},
	"bench/inspect": {imports: with(programBase, "shard", "cli/dev", "bench/cluster", "bench/inspect/frametext",
		"internal/shell")},
	"bench/lint": {},

	"bench/peers":         {imports: []string{"bench/peers/..."}},
	"bench/peers/system":  {imports: []string{"bench/peers/loop", "bench/peers/httpresponse"}},
	"bench/peers/measure": {imports: []string{"bench/peers/system", "bench/peers/loop"}},
	"bench/peers/loop":    {},

	"bench/internal/httpresponse": {},
	"bench/peers/httpresponse":    {},

	"bench/callers":        {imports: []string{"client", "bench/callers/loop"}},
	"bench/callers/loop":   {},
	"bench/callers/direct": {imports: []string{"bench/callers"}},

	"bench/inspect/frametext": {imports: []string{"wire", "internal/ndjson"}},

	"bench":          {imports: with(benchBase, "bench/...", "shard/space")},
	"bench/e2e":      {},
	"bench/rig":      {imports: with(benchBase, "internal/scratch")},
	"bench/workload": {imports: []string{"shard/attributes", "bench/callers/loop"}},
	"bench/target": {imports: with(benchBase, "internal/textfile", "wire/api", "client", "bench/rig",
		"bench/workload", "client/httpapi")},
	"bench/load":   {imports: with(benchBase, "wire/api", "bench/rig", "bench/workload", "bench/target")},
	"bench/check":  {imports: with(benchLoad, "shard/unique", "wire/textapi")},
	"bench/fault":  {imports: with(benchLoad, "wire/textapi")},
	"bench/report": {imports: with(benchLoad, "bench/check")},

	"bench/overload": {imports: with(benchLoad, "bench/callers/...", "bench/check", "bench/report")},
	"bench/chaos": {imports: with(benchLoad, "bench/check", "bench/report", "bench/fault", "wire/api",
		"wire/textapi")},
	"bench/soak": {imports: with(benchLoad, "bench/check", "bench/report", "bench/fault", "wire/textapi", "wire/api",
		"client/httpapi", "shard/space")},
}
