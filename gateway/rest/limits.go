package rest

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/golang-lru/v2/simplelru"

	"tandem/gateway/audit"
	"tandem/wire/proc"
)

const (
	pacedMost  = 1 << 16 // addresses whose requests are counted; the one that has asked the longest ago is forgotten first
	spareMost  = 4       // connections that an address may have beyond its limit, to be told so, or to ask for health
	site6Bits  = 64      // of an IPv6 address tell who it is: the rest a client chooses as it likes (RFC 4291)
	retryAfter = "1"     // s: a request is allowed at least every second, and no 503 lasts longer for sure
)

// clients is what is known of the clients' addresses.
type clients struct {
	open  map[netip.Addr]connections        // of those that have any
	paced *simplelru.LRU[netip.Addr, int64] // when all that an address has asked is due; see pace
}

// connections are those that an address has: how many that count as its own, and the remote ends of those beyond.
type connections struct {
	own   int
	spare []netip.AddrPort
}

// newClients makes the cell of what is known of clients, nil if there are no limits for them.
func newClients(c Config) chan clients {
	if c.ClientConnections == 0 && c.ClientRate == 0 {
		return nil
	}
	cell := make(chan clients, 1)
	paced, _ := simplelru.NewLRU[netip.Addr, int64](pacedMost, nil) // fails for a size of 0 only
	cell <- clients{map[netip.Addr]connections{}, paced}
	return cell
}

// pace is a token bucket that needs one number, the generic cell rate algorithm (ITU-T I.371): when all that was asked
// is due, if there is one request every so many ns. One that comes more than a burst ahead is to wait, and changes
// nothing.
func pace(due, now, every int64, burst int) (next, wait int64) {
	next = max(due, now) + every
	if wait = next - now - every*int64(burst); wait > 0 {
		return due, wait
	}
	return next, 0
}

// siteOf is by which address a client is known: an IPv6 one stands for its /64.
func siteOf(client netip.AddrPort) netip.Addr {
	at := client.Addr()
	if at.Is6() {
		site, _ := at.WithZone("").Prefix(site6Bits) // fails for more bits than there are only
		return site.Addr()
	}
	return at
}

// addressOf reads a remote end; it is the zero one for what has no IP address.
func addressOf(text string) netip.AddrPort {
	at, _ := netip.ParseAddrPort(text)
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
}

// LimitRequests has a handler answer only so many requests a second of an address, and none by connections beyond its
// limit; without limits it is the handler itself. Health is for everybody, at any time.
func LimitRequests(service *Service, handler http.Handler) http.Handler {
	cell, c := service.clients, service.Config
	if cell == nil {
		return handler
	}
	every, burst := int64(0), c.ClientBurst
	if c.ClientRate > 0 {
		every = int64(time.Second) / int64(c.ClientRate)
	}
	if burst == 0 {
		burst = c.ClientRate
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isHealth(r.URL.Path) {
			handler.ServeHTTP(w, r)
			return
		}
		client, wait := addressOf(r.RemoteAddr), int64(0)
		site := siteOf(client)
		known := <-cell
		isSpare := slices.Contains(known.open[site].spare, client)
		if every > 0 && !isSpare {
			due, _ := known.paced.Get(site)
			due, wait = pace(due, proc.Clock(), every, burst)
			known.paced.Add(site, due)
		}
		cell <- known
		if !isSpare && wait == 0 {
			handler.ServeHTTP(w, r)
			return
		}
		limit, detail := "requests", fmt.Sprintf("more than %d requests a second come from %v", c.ClientRate, site)
		if isSpare {
			limit, detail = "connections", fmt.Sprintf("%v has more than %d connections", site, c.ClientConnections)
		}
		service.Metrics.Limited.WithLabelValues(limit).Inc()
		a := problem(http.StatusTooManyRequests, detail, nil)
		a.hangUp = isSpare || r.ContentLength != 0
		id := requestID(r, uuid.New())
		write(w, id, &a)
		audit.RecordRejected(service.Audit, audit.NewEntry(r, "", id, a.status))
	})
}

// countedConn is a connection that counts for its client's address until it is closed.
type countedConn struct {
	net.Conn
	client netip.AddrPort
	cell   chan clients
	open   chan struct{} // has an element until then
}

func (c countedConn) Close() error {
	select {
	case <-c.open:
		known, site := <-c.cell, siteOf(c.client)
		mine := known.open[site]
		if i := slices.Index(mine.spare, c.client); i >= 0 {
			mine.spare = slices.Delete(mine.spare, i, i+1)
		} else if len(mine.spare) > 0 { // the oldest of them takes its place
			mine.spare = slices.Delete(mine.spare, 0, 1)
		} else {
			mine.own--
		}
		if known.open[site] = mine; mine.own+len(mine.spare) == 0 {
			delete(known.open, site)
		}
		c.cell <- known
	default:
	}
	return c.Conn.Close()
}

// countedListener accepts so many connections of an address.
type countedListener struct {
	net.Listener
	most    int
	service *Service
}

func (l countedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		client, cell := addressOf(conn.RemoteAddr().String()), l.service.clients
		site, known := siteOf(client), <-cell
		mine := known.open[site]
		isTaken := mine.own < l.most || len(mine.spare) < spareMost
		if mine.own < l.most {
			mine.own++
		} else if isTaken {
			mine.spare = append(mine.spare, client)
		}
		known.open[site] = mine
		cell <- known
		if isTaken {
			open := make(chan struct{}, 1)
			open <- struct{}{}
			return countedConn{conn, client, cell, open}, nil
		}
		l.service.Metrics.Limited.WithLabelValues("connections").Inc()
		conn.Close()
	}
}

// LimitConnections has a listener accept only so many connections of an address at once; without a limit it is the
// listener itself.
func LimitConnections(service *Service, listener net.Listener) net.Listener {
	if service.Config.ClientConnections == 0 {
		return listener
	}
	return countedListener{listener, service.Config.ClientConnections, service}
}
