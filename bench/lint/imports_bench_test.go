package lint

// benchBase is what every package of the load generator may import.
var benchBase = []string{"wire", "wire/proc", "shard", "bench/cluster", "bench/httpload"}

var benchRows = map[string]row{
	"bench/cluster":  {imports: []string{"shard", "node/wal"}},
	"bench/httpload": {},
	"bench/inspect":  {imports: []string{"wire/...", "shard", "bench/cluster"}},
	"bench/lint":     {},
	"bench/pgrest":   {},

	"bench":          {imports: with(benchBase, "bench/...")},
	"bench/workload": {imports: benchBase},
	"bench/target":   {imports: with(benchBase, "bench/workload")},
	"bench/load":     {imports: with(benchBase, "bench/workload", "bench/target")},
	"bench/verdict":  {imports: with(benchBase, "bench/workload", "bench/target", "bench/load")},
	"bench/fault":    {imports: with(benchBase, "bench/workload", "bench/target", "bench/load")},
	"bench/report": {imports: with(benchBase, "bench/workload", "bench/target", "bench/load", "bench/verdict",
		"bench/fault")},
}
