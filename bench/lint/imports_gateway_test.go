package lint

// gatewayBase is what the packages of the gateway's server may import.
var gatewayBase = with(programBase, "shard", "shard/admit", "shard/feed", "shard/attributes", "shard/search",
	"shard/unique", "shard/spare", "shard/index", "shard/space", "shard/readiness", "internal/delays")

var gatewayRows = map[string]row{
	"gateway":           {imports: with(gatewayBase, "gateway/...", "cli")}, // "gateway import" and the like
	"gateway/api":       {imports: []string{"wire", "shard", "shard/attributes", "shard/search", "shard/readiness"}},
	"gateway/metrics":   {imports: with(gatewayBase, "gateway/router")},
	"gateway/auth":      {imports: gatewayBase},
	"gateway/admission": {imports: with(gatewayBase, "gateway/metrics", "gateway/router")},
	"gateway/front":     {imports: with(gatewayBase, "gateway/api", "gateway/metrics")},
	"gateway/router": {imports: []string{"wire", "internal/host", "wire/certs", "wire/peer", "shard", "shard/feed", "shard/unique",
		"shard/search", "shard/index", "shard/admit", "shard/lag", "gateway/api"}},
	"gateway/admin": {imports: with(gatewayBase, "gateway/api", "gateway/metrics", "gateway/router", "gateway/forward",
		"internal/shell")},
	"gateway/rest": {imports: with(gatewayBase, "gateway/api", "gateway/metrics", "gateway/auth", "gateway/admission",
		"gateway/front", "gateway/router", "gateway/admin", "gateway/forward", "internal/ndjson")},

	"aggregator": {imports: with(gatewayBase, "gateway/api", "client/httpapi", "gateway/forward",
		"internal/kafka", "gateway/metrics", "aggregator/...")},
	"aggregator/fold": {pure: true, imports: []string{"shard", "shard/feed"}},
	"aggregator/snapshot": {perPackage: "the aggregator's snapshots", imports: []string{"wire", "gateway/api",
		"internal/kafka", "aggregator/fold", "internal/unpack"}},
	"gateway/forward": {imports: with(gatewayBase, "gateway/api", "aggregator/fold")},

	"internal/kafka": {perPackage: "Kafka", imports: []string{"internal/host", "internal/textfile"}},

	"gateway/gatewaytest":      {tool: true, imports: []string{"gateway/api", "gateway/router", "gateway/gatewaytest/fake"}},
	"gateway/gatewaytest/fake": {imports: with(gatewayBase, "gateway/gatewaytest/ports")},

	"gateway/gatewaytest/ports": {},
}
