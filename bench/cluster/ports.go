package cluster

import (
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"tandem/cli/dev"
)

// The port range of disposable clusters. The range lies below the ephemeral ports. Otherwise an outgoing connection
// could take the port of a process that has not started yet or is down.
const (
	minPort = 15000
	maxPort = 32700
)

// claimTime outlasts any test. Claims end so that a long series of clusters does not run out of ports.
const claimTime = 10 * time.Minute

// FreeAddresses returns n unused loopback addresses with consecutive ports. For claimTime, no other caller in any
// process is given one of them, even while nothing listens there.
func FreeAddresses(n int) ([]string, error) {
	for range 200 {
		var addrs []string
		for port := minPort + rand.IntN(maxPort-minPort); len(addrs) < n; port++ {
			addr := fmt.Sprint("127.0.0.1:", port)
			if !claim(addr) {
				break
			}
			addrs = append(addrs, addr)
		}
		if len(addrs) == n {
			return addrs, nil
		}
	}
	return nil, fmt.Errorf("%w: found no %d consecutive free ports between %d and %d", dev.ErrPlan, n, minPort, maxPort)
}

// claim reports whether a TCP address is unused and unclaimed. The UDP port of the same number serves as its lock.
func claim(addr string) bool {
	lock, err := net.ListenPacket("udp", addr)
	if err != nil {
		return false
	}
	time.AfterFunc(claimTime, func() { lock.Close() })

	return dev.CheckFree(addr) == nil
}
