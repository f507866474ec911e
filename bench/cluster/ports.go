package cluster

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"syscall"
)

// The port range of disposable clusters. The range lies below the ephemeral ports. Otherwise an outgoing connection
// could take the port of a process that has not started yet or is down.
const (
	minPort  = 15000
	MostPort = 30000
)

// freeAddresses returns n unused loopback addresses.
func freeAddresses(n int) ([]string, error) {
	var found []string
	for range 200 * n {
		addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(minPort+rand.IntN(MostPort-minPort)))
		if CheckFree(addr) == nil && !slices.Contains(found, addr) {
			found = append(found, addr)
		}
		if len(found) == n {
			return found, nil
		}
	}
	return nil, fmt.Errorf("%w: found fewer than %d free ports between %d and %d", ErrPlan, n, minPort, MostPort)
}

// CheckFree returns an error if it is not possible to listen on an address (host:port).
func CheckFree(addr string) error {
	probe, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	defer probe.Close()

	// A child process forked since the Listen shares the socket until it calls exec. Shut the socket down, because
	// closing it alone would leave the port in use until that exec.
	socket, err := probe.(*net.TCPListener).SyscallConn()
	if err != nil {
		return err
	}
	return socket.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
}
