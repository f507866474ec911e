package lint

// benchBase is what every package of the load generator may import.
var benchBase = []string{"wire", "wire/proc", "shard", "bench/cluster", "bench/httpload"}

var benchRows = map[string]row{
	"bench/cluster": {imports: []string{"shard", "wire/proc", "wire/resize", "wire/indexes", "node/wal",
		"bench/cluster/textport"}},
	"bench/httpload": {},
	"bench/inspect":  {imports: []string{"wire/...", "shard", "bench/cluster", "bench/inspect/frametext"}},
	"bench/lint":     {},
	"bench/pgrest":   {},

	"bench/cluster/textport":  {},
	"bench/inspect/frametext": {imports: []string{"wire"}},
	"bench/inspect/frametest": {imports: []string{"wire"}},

	"bench":          {imports: with(benchBase, "bench/...")},
	"bench/e2e":      {},
	"bench/limits":   {imports: benchBase},
	"bench/shutdown": {imports: benchBase},
	"bench/workload": {imports: benchBase},
	"bench/chart":    {imports: benchBase},
	"bench/target":   {imports: with(benchBase, "wire/textfile", "bench/limits", "bench/shutdown", "bench/workload")},
	"bench/load": {imports: with(benchBase, "bench/limits", "bench/shutdown", "bench/workload", "bench/target",
		"gateway/api")},
	"bench/consistency": {imports: with(benchBase, "bench/shutdown", "bench/workload", "bench/target")},
	"bench/verdict":     {imports: with(benchBase, "bench/limits", "bench/workload", "bench/target", "bench/load")},
	"bench/digest":      {imports: with(benchBase, "bench/cluster/textport", "bench/load")},
	"bench/membership": {imports: with(benchBase, "wire/resize", "bench/cluster/textport", "bench/shutdown",
		"bench/workload", "bench/target", "bench/load")},
	"bench/fault": {imports: with(benchBase, "bench/limits", "bench/shutdown", "bench/workload", "bench/target",
		"bench/load", "bench/membership")},
	"bench/report": {imports: with(benchBase, "bench/limits", "bench/shutdown", "bench/workload", "bench/chart",
		"bench/target", "bench/load", "bench/consistency", "bench/verdict")},
	"bench/feedbench": {imports: with(benchBase, "bench/limits", "bench/shutdown", "bench/workload", "bench/target",
		"bench/load", "bench/verdict", "gateway/api", "gateway/client")},
	"bench/overload": {imports: with(benchBase, "bench/limits", "bench/shutdown", "bench/chart", "bench/target",
		"bench/load", "bench/verdict", "bench/report")},
	"bench/backup": {imports: with(benchBase, "bench/limits", "bench/shutdown", "bench/target", "bench/load",
		"bench/verdict", "bench/report")},
	"bench/indexbench": {imports: with(benchBase, "bench/limits", "bench/shutdown", "bench/workload", "bench/target",
		"bench/load", "bench/verdict", "bench/report", "gateway/api")},
	"bench/chaos": {imports: with(benchBase, "bench/limits", "bench/shutdown", "bench/workload", "bench/target",
		"bench/load", "bench/consistency", "bench/verdict", "bench/digest", "bench/fault", "bench/report",
		"bench/membership")},
}
