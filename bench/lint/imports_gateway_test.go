package lint

// gatewayBase is what every package of the gateway may import.
var gatewayBase = []string{"wire/...", "shard", "shard/admit"}

var gatewayRows = map[string]row{
	"gateway":         {imports: with(gatewayBase, "gateway/...")},
	"gateway/api":     {imports: gatewayBase},
	"gateway/metrics": {imports: gatewayBase},
	"gateway/auth":    {imports: with(gatewayBase, "gateway/api", "gateway/metrics")},
	"gateway/front":   {imports: with(gatewayBase, "gateway/api", "gateway/metrics")},
	"gateway/router":  {imports: with(gatewayBase, "gateway/api", "gateway/metrics")},
	"gateway/status":  {imports: with(gatewayBase, "gateway/api", "gateway/metrics", "gateway/router")},
	"gateway/rest": {imports: with(gatewayBase, "gateway/api", "gateway/metrics", "gateway/auth", "gateway/front",
		"gateway/router", "gateway/status")},
	"gateway/cli":   {tool: true, imports: with(gatewayBase, "gateway/api", "gateway/status")},
	"gateway/judge": {tool: true},
}
