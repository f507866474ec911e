package lint

// gatewayBase is what the packages of the gateway's server may import.
var gatewayBase = with(programBase, "shard", "shard/admit", "shard/feed", "shard/attributes", "shard/search",
	"shard/edit", "shard/unique", "shard/spare", "shard/index", "shard/space", "shard/readiness", "internal/delays")

var gatewayRows = map[string]row{
	"gateway":           {imports: with(gatewayBase, "gateway/...", "wire/api", "router", "gateway/command")},
	"wire/api":          {imports: []string{"wire", "shard", "shard/attributes", "shard/search", "shard/readiness"}},
	"gateway/metrics":   {imports: with(gatewayBase, "router")},
	"gateway/auth":      {imports: gatewayBase},
	"gateway/admission": {imports: with(gatewayBase, "gateway/metrics", "router")},
	"gateway/front":     {imports: with(gatewayBase, "wire/api", "gateway/metrics")},
	"router": {imports: []string{"wire", "internal/host", "wire/certs", "wire/peer", "shard", "shard/feed", "shard/unique",
		"shard/search", "shard/index", "shard/admit", "shard/lag", "wire/api"}},
	"gateway/admin": {imports: with(gatewayBase, "wire/api", "gateway/metrics", "router", "gateway/forward",
		"internal/shell")},
	"gateway/rest": {imports: with(gatewayBase, "wire/api", "gateway/metrics", "gateway/auth", "gateway/admission",
		"gateway/front", "router", "gateway/admin", "gateway/forward", "internal/ndjson")},

	"gateway/aggregator": {imports: with(gatewayBase, "wire/api", "client/httpapi", "gateway/forward",
		"internal/kafka", "gateway/metrics", "gateway/aggregator/...")},
	"gateway/aggregator/fold": {pure: true, imports: []string{"shard", "shard/feed"}},
	"gateway/aggregator/snapshot": {perPackage: "the aggregator's snapshots", imports: []string{"wire", "wire/api",
		"internal/kafka", "gateway/aggregator/fold", "internal/unpack"}},
	"gateway/forward": {imports: with(gatewayBase, "wire/api", "gateway/aggregator/fold")},

	"internal/kafka": {perPackage: "Kafka", imports: []string{"internal/host", "internal/textfile"}},

	"gateway/gatewaytest":      {tool: true, imports: []string{"wire/api", "router", "gateway/gatewaytest/fake"}},
	"gateway/gatewaytest/fake": {imports: with(gatewayBase, "gateway/gatewaytest/ports")},

	"gateway/gatewaytest/ports": {},
}
