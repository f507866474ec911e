package cluster

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"tandem/cli/dev"
	"tandem/internal/host"
)

// link is an in-process TCP proxy for the connections that one process of the cluster opens to another.
type link struct {
	from, to string // process names
	listener net.Listener
	target   string
	control  chan gateChange // receives changes to the gates; closed to stop the link
	// receives errors about exhausted local resources (ErrOwn); if it is full, they are dropped
	shortages chan<- error
	tap       chan<- struct{} // for tapFrames, or nil
}

// gates determines in which directions a proxy (a link) lets bytes through. Bytes at a closed gate are delayed until it
// opens, which is how TCP behaves on a network that drops packets.
type gates struct {
	forward  bool // lets bytes pass from the process that opened the connection
	backward bool // lets bytes pass to the process that opened the connection
	refuse   bool // reset existing and new connections
	delay    Span // how long bytes take in either direction
}

// gate is the part of gates that concerns one direction.
type gate struct {
	open  bool
	delay Span
}

var openGates = gates{forward: true, backward: true}

// gateChange asks a proxy (a link) to set its gates and then close done.
type gateChange struct {
	gates gates
	done  chan struct{}
}

// setGates changes what a proxy lets through. The change applies to all bytes sent after setGates returns.
func setGates(l link, g gates) {
	done := make(chan struct{})
	l.control <- gateChange{g, done}
	<-done
}

// addProxies creates a proxy (a link) from each process to every node other than itself. It returns the links, and a
// plan in which the processes connect through them.
func addProxies(own Own) (dev.Plan, []link, error) {
	p := own.Plan
	var links []link
	for _, from := range dev.ProcessNames(p) {
		var members []string
		for i, to := range p.Names {
			if from == to {
				members = append(members, to+"="+p.Addrs[i])
				continue
			}

			listener, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				return p, links, fmt.Errorf("%w: start proxy: %w", dev.ErrPlan, err)
			}
			links = append(links, link{from, to, listener, p.Addrs[i], make(chan gateChange), own.Short, own.taps[to]})
			members = append(members, to+"="+listener.Addr().String())
		}
		p.Lists = append(p.Lists, strings.Join(members, ","))
	}
	return p, links, nil
}

// tunnel is one connection through a proxy.
type tunnel struct {
	client            net.Conn
	forward, backward chan gate // each passes the latest state of one direction's gate to pump
	ended             chan struct{}
}

// runLink is the goroutine of one proxy. It accepts connections and applies changes of the gates to them, until
// l.control is closed.
func runLink(l link) {
	accepted := make(chan net.Conn)
	go acceptClients(l.listener, accepted, l.shortages)

	current := openGates
	var tunnels []tunnel
	for {
		select {
		case client, ok := <-accepted:
			if !ok {
				accepted = nil
				continue
			}
			if current.refuse {
				reset(client)
				continue
			}

			t := tunnel{client, make(chan gate, 1), make(chan gate, 1), make(chan struct{})}
			applyGates([]tunnel{t}, current)
			tunnels = slices.DeleteFunc(tunnels, func(old tunnel) bool { return host.IsClosed(old.ended) })
			tunnels = append(tunnels, t)
			go runTunnel(t, l)

		case change, ok := <-l.control:
			if !ok {
				l.listener.Close()
				applyGates(tunnels, gates{refuse: true})
				return
			}

			current = change.gates
			applyGates(tunnels, current)
			close(change.done)
		}
	}
}

// applyGates sends the new state of the gates to each tunnel. If g.refuse is set, it resets the connections and opens
// their gates, so that the goroutines that copy their bytes see the reset and exit.
func applyGates(tunnels []tunnel, g gates) {
	for _, t := range tunnels {
		if g.refuse {
			reset(t.client)
		}
		replace(t.forward, gate{g.forward || g.refuse, g.delay})
		replace(t.backward, gate{g.backward || g.refuse, g.delay})
	}
}

// replace sends a value to a one-slot channel, dropping any unread value. The caller must be the only sender.
func replace(slot chan gate, value gate) {
	select {
	case <-slot:
	default:
	}
	slot <- value
}

// reset closes a connection with a TCP reset.
func reset(conn net.Conn) {
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // if this fails, the connection is closed without a reset
	}
	_ = conn.Close()
}

// reportShortage sends a proxy's error to shortages if this machine caused the error, for example by running out of
// ports.
func reportShortage(err error, shortages chan<- error) {
	if Blame(err) != OfGenerator {
		return
	}

	select {
	case shortages <- fmt.Errorf("%w: bench's proxy between the cluster's processes: %w", ErrOwn, err):
	default:
	}
}

// acceptClients accepts connections until the listener is closed. After any other error it pauses and continues.
func acceptClients(listener net.Listener, accepted chan<- net.Conn, shortages chan<- error) {
	defer close(accepted)

	for {
		conn, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			reportShortage(err, shortages)
			time.Sleep(retryPause)
			continue
		}

		select {
		case accepted <- conn:
		case <-time.After(time.Second): // the link has stopped
			conn.Close()
			return
		}
	}
}

// runTunnel connects to the target and copies bytes in both directions until either side closes.
func runTunnel(t tunnel, l link) {
	defer close(t.ended)

	server, err := net.DialTimeout("tcp", l.target, time.Second)
	if err != nil {
		reportShortage(err, l.shortages)
		reset(t.client)
		return
	}

	var pumps sync.WaitGroup
	pumps.Go(func() { pump(t.client, server, t.forward, l.tap) })
	pumps.Go(func() { pump(server, t.client, t.backward, nil) })
	pumps.Wait()
}

// pump copies bytes in one direction. While its gate is closed, it holds back what it has read.
// A tap learns of a frame before the receiver does, and so before any response.
func pump(from, to net.Conn, changes <-chan gate, tap chan<- struct{}) {
	g := <-changes
	buffer := make([]byte, 64<<10)
	var untapped []byte
	var line chan parcel // from the first delay on, all bytes take it, which keeps their order
	var delivery sync.WaitGroup

	for {
		n, err := from.Read(buffer)

		select {
		case g = <-changes:
		default:
		}
		for !g.open {
			g = <-changes
		}

		if tap != nil {
			untapped = tapFrames(append(untapped, buffer[:n]...), tap)
		}
		if line == nil && g.delay.Max > 0 {
			line = make(chan parcel, maxParcels)
			delivery.Go(func() { deliver(line, to) })
		}
		if line != nil {
			line <- parcel{slices.Clone(buffer[:n]), time.Now().Add(g.delay.Draw())}
		} else if n > 0 {
			if _, err := to.Write(buffer[:n]); err != nil {
				break
			}
		}
		if err != nil {
			break
		}
	}

	if line != nil {
		close(line)
		delivery.Wait()
	}

	// Reset both connections. Any bytes that the pump for the opposite direction is holding back are lost.
	reset(from)
	reset(to)
}

// parcel is bytes on their way through a slow network.
type parcel struct {
	bytes []byte
	due   time.Time
}

// maxParcels is how many reads may be on their way in one direction. It is large, so that a delay limits no rate.
const maxParcels = 1024

// deliver writes each parcel when it is due. If a write fails, so does the opposite pump's read, which ends the tunnel.
func deliver(line <-chan parcel, to net.Conn) {
	for p := range line {
		time.Sleep(time.Until(p.due))
		_, _ = to.Write(p.bytes)
	}
}

// isCut reports whether any of the network faults in cuts blocks the bytes from one process to another.
func isCut(cuts []Step, from, to string) bool {
	for _, c := range cuts {
		isOther := func(name string) bool {
			return c.Other == name || c.Other == "all" || c.Other == "peers" && name != dev.GatewayName
		}
		if c.Node == from && isOther(to) || !c.OneWay && c.Node == to && isOther(from) {
			return true
		}
	}
	return false
}

// gatesOf returns what a proxy must let through while the network faults in cuts are in effect.
func gatesOf(l link, cuts []Step) gates {
	refusals := slices.DeleteFunc(slices.Clone(cuts), func(s Step) bool { return s.Kind != FaultRefuse })
	return gates{
		forward:  !isCut(cuts, l.from, l.to),
		backward: !isCut(cuts, l.to, l.from),
		refuse:   isCut(refusals, l.from, l.to),
	}
}
