package rest

import (
	"time"

	"tandem/internal/host"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
)

// renewAfter is the age from which a request's stamp is answered with a fresh one. A busy client thus always has a
// recent stamp, and few responses need to carry one.
const renewAfter = int64(500 * time.Millisecond)

// readStamp sets c.expires and c.expiry from the values of a request's stamp header, if it has any (rule R83). It
// returns the stamp for the response.
func readStamp(service *Service, c *call, values []string, now int64) (fresh string, invalid *response) {
	if values == nil {
		return "", nil
	}

	var buffer [8]shard.ClockSample // saves an allocation, unless the cluster is large
	clocks := router.AppendClocks(buffer[:0], service.Router, now)
	age, ok := shard.StampAge(values[0], clocks, now)
	isValid := ok || values[0] == api.NoStamp
	if !isValid || len(values) > 1 {
		return "", newProblem(api.CodeInvalidParameter,
			api.StampHeader+": expected "+api.NoStamp+", or this header's value from a response")
	}

	reading := router.ClusterClock(service.Router, now)
	c.expiry = shard.StampExpiry(values[0])
	if c.expiry != 0 && reading != 0 {
		age = min(max(age, shard.StampLife-(c.expiry-reading)), shard.StampLife)
	}
	c.expires = now + shard.StampLife - age
	if age < renewAfter {
		return "", nil
	}

	// Other gateways would reject a stamp without the nodes' clocks. Behind a proxy that alternates, it would replace
	// the client's good stamp before every attempt that could succeed.
	c.cutOff = router.IsCutOff(clocks, service.Router, now)
	if c.cutOff {
		return "", nil
	}

	return shard.NewStamp(clocks, now, reading), nil
}

// stampProblem rejects a write whose stamp has expired, and returns nil for any other request. Call it also after
// reading the body, which may have been delayed too.
func stampProblem(c *call) *response {
	if c.expires == 0 || isRead(c.req.Method) || host.Clock() < c.expires {
		return nil
	}
	if c.cutOff {
		return newProblem(api.CodeUnavailable, "this attempt was not executed: this gateway reaches no node")
	}

	return newProblem(api.CodeStaleStamp,
		"this attempt was not executed: expected a stamp from the last 8 s, and from nodes that this gateway reaches")
}
