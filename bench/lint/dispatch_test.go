package lint

import (
	"go/token"
	"slices"
)

// dispatchers lists the calls that run a handler that was chosen by route or message kind, as "function: callee". Such
// a handler starts a new count of depth. No other lookup does.
var dispatchers = []string{
	// By route.
	"gateway/rest.newEndpoint: h",
	"gateway/rest.newStreamEndpoint: stream.ServeHTTP",
	"gateway/rest.withoutParams: handle",
	"gateway/rest.reservedOrUser: count",
	"gateway/rest.reservedOrUser: changes",
	"gateway/rest.reservedOrUser: user",
	"gateway/rest.listBy: chosen",

	// By the kind of a text command, effect, index task or Raft entry.
	"node/admin.execute: c.run",
	"node/replicas.Run: carryOut",
	"node/replicas.awaitBatch: handle",
	"shard/views.nextState: rule.Apply",

	// By the kind of a frame, which selects the codecs of its fields.
	"wire.AppendFrame: f.encode",
	"wire.Measure: layout[i].encode",
	"wire.Decode: f.decode",
	"wire.Decode: layout[0].decode",
	"wire.writeGreeting: elements[i].encode",
	"wire.readGreeting: elements[i].decode",
}

// middleware lists the calls that pass a request on to the next request handler, which is an entry point too.
var middleware = []string{
	"gateway/front.serveClient: f.handler.ServeHTTP",
	"gateway/front.closeWhenDraining: handler.ServeHTTP",
	"gateway/front.closeAfterAmbiguousBody: handler.ServeHTTP",
	"gateway.delegate: (*current.Load()).ServeHTTP",
	"gateway/rest.TrustProxies: next.ServeHTTP",
	"gateway/rest.AllowOrigins: handler.ServeHTTP",
	"gateway/rest.LimitRequests: next.ServeHTTP",
	"gateway/rest.Authorize: next.ServeHTTP",
	"gateway/rest.RefuseWebPages: next.ServeHTTP",
	"gateway/rest.withConsolePolicy: next",
	"gateway/rest.admitted: h",
	"gateway/rest.preferAggregator: fromShard",
	"gateway/aggregator.refuseForeignHosts: next",
}

// checkDispatchers reports the entries that match no call of a function value.
func checkDispatchers(g *callGraph) (found []finding) {
	for _, entry := range slices.Concat(dispatchers, middleware) {
		if !slices.Contains(g.dispatched, entry) {
			found = append(found, finding{pos: token.Position{Filename: "bench/lint/dispatch_test.go", Line: 1},
				rule: "dispatcher", message: entry + " matches no call; update or remove it"})
		}
	}
	return found
}
