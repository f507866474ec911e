package rest

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/golang-lru/v2/simplelru"

	"tandem/gateway/front"
	"tandem/wire/api"
)

// maxRateEntries limits how many clients the rate limiter tracks. It evicts the least recently seen.
const maxRateEntries = 1 << 16

// ipv6ClientBits is the prefix length that identifies an IPv6 client, because a client can choose the remaining bits of
// its address freely (RFC 4291).
const ipv6ClientBits = 64

// clientMessage tells runClientLimits what a client does.
type clientMessage struct {
	event    clientEvent
	remote   netip.AddrPort
	exceeded chan clientLimit // receives the decision; nil for clientLeaves
}

type clientEvent int

const (
	clientConnects clientEvent = iota // a connection has been accepted
	clientRequests                    // a request has arrived
	clientLeaves                      // a connection has closed, or a counted request from a trusted proxy has finished
)

// clientLimit names the limit that a client exceeds, as the metrics label it. It is "" if there is none.
type clientLimit string

const (
	connectionLimit clientLimit = "connections"
	requestLimit    clientLimit = "requests"
)

// startClientLimits starts runClientLimits and returns its channel, or nil if no per-client limit is configured.
func startClientLimits(config Config) chan clientMessage {
	if config.ClientConnections == 0 && config.ClientRate == 0 {
		return nil
	}

	messages := make(chan clientMessage, 1<<10)
	go runClientLimits(config, messages)
	return messages
}

// runClientLimits owns each client's connection count and token bucket (see pace), by clientKey.
func runClientLimits(config Config, messages <-chan clientMessage) {
	connections := map[netip.Addr]clientConnections{}
	buckets, _ := simplelru.NewLRU[netip.Addr, int64](maxRateEntries, nil) // fails only for size 0
	burst := cmp.Or(config.ClientBurst, config.ClientRate)
	started := time.Now()

	for m := range messages {
		client := clientKey(m.remote)

		var exceeded clientLimit
		if config.ClientConnections > 0 {
			connections[client], exceeded = countConnection(connections[client], m, config.ClientConnections)
			if connections[client].regular == 0 {
				delete(connections, client)
			}
		}

		if m.event == clientRequests && exceeded == "" && config.ClientRate > 0 {
			now := int64(time.Since(started))
			interval := int64(time.Second) / int64(config.ClientRate)
			due, _ := buckets.Get(client) // 0 for a new client, whose bucket is thus full
			due, wait := pace(due, now, interval, burst)
			buckets.Add(client, due)
			if wait > 0 {
				exceeded = requestLimit
			}
		}

		if m.exceeded != nil {
			m.exceeded <- exceeded
		}
	}
}

// replyChannel returns a channel for the decision on a request. A connection of the front reuses its own.
func replyChannel(w http.ResponseWriter) chan clientLimit {
	if writer, ok := w.(front.Writer); ok {
		if space, ok := writer.State.Workspace.(*workspace); ok {
			return space.exceeded
		}
	}
	return make(chan clientLimit, 1)
}

// clientKey returns the address that identifies a client: its IPv4 address, or its IPv6 /64.
func clientKey(remote netip.AddrPort) netip.Addr {
	addr := remote.Addr()
	if !addr.Is6() {
		return addr
	}

	prefix, _ := addr.WithZone("").Prefix(ipv6ClientBits) // fails only for a prefix longer than the address
	return prefix.Addr()
}

// parseRemoteAddr parses "ip:port". It returns the zero value for anything else.
func parseRemoteAddr(text string) netip.AddrPort {
	remote, _ := netip.ParseAddrPort(text)
	return netip.AddrPortFrom(remote.Addr().Unmap(), remote.Port())
}

// LimitRequests is middleware that responds 429 to a client that exceeds its request rate, and to requests on
// connections beyond the client's connection limit. Health checks are exempt. Without limits, it returns next itself.
func LimitRequests(service *Service, next http.Handler) http.Handler {
	config := service.Config
	if service.clients == nil {
		return next
	}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isHealthPath(r.URL.Path) {
			next.ServeHTTP(w, r)
			return
		}

		remote := parseRemoteAddr(r.RemoteAddr)
		exceeded := replyChannel(w)
		service.clients <- clientMessage{event: clientRequests, remote: remote, exceeded: exceeded}
		limit := <-exceeded
		isExcess := limit == connectionLimit
		countsAsConnection := config.ClientConnections > 0 && isForwarded(remote)
		if countsAsConnection && !isExcess {
			defer removeConnection(service, remote)
		}
		if limit == "" {
			next.ServeHTTP(w, r)
			return
		}

		client := clientKey(remote)
		detail := fmt.Sprintf("rate limit exceeded: more than %d requests per second from %v", config.ClientRate, client)
		if isExcess {
			detail = fmt.Sprintf("connection limit exceeded: more than %d connections from %v",
				config.ClientConnections, client)
		}
		service.Metrics.Limited.WithLabelValues(string(limit)).Inc()

		id := publicRequestID(r, uuid.New())
		resp := problem(api.CodeClientLimit, detail)
		resp.unreadBody = r.ContentLength != 0
		if isExcess && !isForwarded(remote) { // a proxy's connection also serves other clients
			front.MarkLast(w.Header())
		}
		writeResponse(w, r, id, &resp)
		auditRejected(service.Audit, newAuditEntry(r, "", id, &resp))
	})
}

// pace applies the rate limit to one request, with the generic cell rate algorithm (ITU-T I.371). That is a token
// bucket whose only state is due: the time at which the bucket will be full again. Each allowed request moves due one
// interval later. A request that would move due more than burst intervals past now is rejected: it gets a positive
// wait, and leaves due unchanged. All times are in ns.
func pace(due, now, interval int64, burst int) (nextDue, wait int64) {
	nextDue = max(due, now) + interval
	wait = nextDue - now - interval*int64(burst)
	if wait > 0 {
		return due, wait
	}
	return nextDue, 0
}
