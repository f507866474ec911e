package lint

// gatewayBase is what the packages of the gateway's server may import.
var gatewayBase = with(programBase, "shard", "shard/admit", "shard/feed", "shard/attributes", "shard/search",
	"shard/edit", "shard/unique", "shard/spare", "shard/index", "shard/space", "shard/readiness", "internal/delays")

var gatewayRows = map[string]row{
	"gateway":           {imports: with(gatewayBase, "gateway/...", "internal/api", "internal/router", "cli/shared")},
	"internal/api":      {imports: []string{"wire", "shard", "shard/attributes", "shard/search", "shard/readiness"}},
	"gateway/metrics":   {imports: with(gatewayBase, "internal/router")},
	"gateway/auth":      {imports: gatewayBase},
	"gateway/admission": {imports: with(gatewayBase, "gateway/metrics", "internal/router")},
	"gateway/front":     {imports: with(gatewayBase, "internal/api", "gateway/metrics")},
	"internal/router": {imports: []string{"wire", "internal/host", "wire/certs", "wire/peer", "shard", "shard/feed", "shard/unique",
		"shard/search", "shard/index", "shard/admit", "shard/lag", "internal/api"}},
	"gateway/admin": {imports: with(gatewayBase, "internal/api", "gateway/metrics", "internal/router", "gateway/forward",
		"internal/shell")},
	"gateway/rest": {imports: with(gatewayBase, "internal/api", "gateway/metrics", "gateway/auth", "gateway/admission",
		"gateway/front", "internal/router", "gateway/admin", "gateway/forward", "internal/ndjson")},

	"aggregator": {imports: with(gatewayBase, "internal/api", "client/httpapi", "gateway/forward",
		"internal/kafka", "gateway/metrics", "aggregator/...")},
	"aggregator/fold": {pure: true, imports: []string{"shard", "shard/feed"}},
	"aggregator/snapshot": {perPackage: "the aggregator's snapshots", imports: []string{"wire", "internal/api",
		"internal/kafka", "aggregator/fold", "internal/unpack"}},
	"gateway/forward": {imports: with(gatewayBase, "internal/api", "aggregator/fold")},

	"internal/kafka": {perPackage: "Kafka", imports: []string{"internal/host", "internal/textfile"}},

	"gateway/gatewaytest":      {tool: true, imports: []string{"internal/api", "internal/router", "gateway/gatewaytest/fake"}},
	"gateway/gatewaytest/fake": {imports: with(gatewayBase, "gateway/gatewaytest/ports")},

	"gateway/gatewaytest/ports": {},
}
