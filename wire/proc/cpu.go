package proc

import (
	"net"
	"os"
	"runtime"
)

// CPUSettings describe how many of the cluster's processes share this machine's CPUs.
type CPUSettings struct {
	Colocated uint16 `help:"Number of nodes and gateways on this machine. If they outnumber its CPUs, each runs its Go code on one thread, unless GOMAXPROCS is set. With 0, each loopback address in --nodes counts as one process, and one more is added for a gateway." default:"0"`
}

// ShareCPUs sets GOMAXPROCS to 1 if the cluster's processes on this machine outnumber its CPUs. Further threads would
// only spend their time waking each other, which costs up to a quarter of the throughput.
func ShareCPUs(s CPUSettings, nodes []Member) {
	if os.Getenv("GOMAXPROCS") == "" && colocated(s, nodes) > runtime.NumCPU() {
		runtime.GOMAXPROCS(1)
	}
}

// colocated returns the number of the cluster's processes on this machine.
func colocated(s CPUSettings, nodes []Member) int {
	if s.Colocated > 0 {
		return int(s.Colocated)
	}

	processes := 1 // a gateway, or this process itself if no node has a loopback address
	for _, node := range nodes {
		host, _, _ := net.SplitHostPort(node.Address)
		if host == "localhost" || net.ParseIP(host).IsLoopback() {
			processes++
		}
	}

	return processes
}
