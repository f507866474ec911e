package cluster

import "net"

// Hop is a proxy for the connections from one process to another, for processes that are not part of an Own.
type Hop struct {
	Address string
	Apply   func(cuts []Step) // sets the network faults that are in effect
	Close   func()
}

// OpenHop starts a proxy for the process from, which leads to the address of the process to.
func OpenHop(from, to, address string) (Hop, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return Hop{}, err
	}

	l := link{from: from, to: to, listener: listener, target: address, control: make(chan gateChange)}
	go runLink(l)

	return Hop{
		Address: listener.Addr().String(),
		Apply:   func(cuts []Step) { setGates(l, gatesOf(l, cuts)) },
		Close:   func() { close(l.control) },
	}, nil
}
