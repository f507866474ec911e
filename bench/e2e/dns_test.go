package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// nameServer starts a DNS server on port 53 of the address that it returns. It resolves every name to 127.0.0.1 after a
// delay, and stops when the returned connection is closed.
func nameServer(t *testing.T, takes time.Duration) (server net.PacketConn, at string) {
	t.Helper()
	var err error
	for range 20 { // another test may be using the address
		at = fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(250), rand.IntN(250), 1+rand.IntN(250))
		if server, err = net.ListenPacket("udp", at+":53"); err == nil {
			break
		}
	}
	succeed(t, err)
	go func() {
		for {
			b := make([]byte, 1500)
			n, from, err := server.ReadFrom(b)
			if err != nil {
				return
			}
			m := dnsmessage.Message{}
			if m.Unpack(b[:n]) != nil || len(m.Questions) != 1 {
				continue
			}
			m.Response, m.RecursionAvailable, m.Additionals = true, true, nil
			if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
				m.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class, TTL: 1},
					Body: &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}}}}
			}
			if response, err := m.Pack(); err == nil {
				time.AfterFunc(takes, func() { _, _ = server.WriteTo(response, from) })
			}
		}
	}()
	return server, at
}

// Nodes that are addressed by host name find each other even if DNS is slower than the dial timeout. They also survive
// a DNS outage, by redialling the address at which a node was last reached. The test needs root and a mount namespace.
func TestSlowNameServer(t *testing.T) {
	t.Parallel()
	if os.Getuid() != 0 || exec.Command("unshare", "-m", "true").Run() != nil {
		t.Skip("giving the processes their own name server needs root and a mount namespace")
	}
	plan := planTest(t, 3)
	server, at := nameServer(t, 150*time.Millisecond)
	defer server.Close()
	resolver, hosts := filepath.Join(plan.Dir, "resolv.conf"), filepath.Join(plan.Dir, "hosts")
	if err := errors.Join(os.WriteFile(resolver, []byte("nameserver "+at+"\n"), 0o644),
		os.WriteFile(hosts, []byte("127.0.0.1 localhost\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	named := make([]string, plan.Nodes)
	for i, addr := range plan.Addrs {
		_, port, _ := net.SplitHostPort(addr)
		named[i] = fmt.Sprintf("%s=%s.test:%s", plan.Names[i], plan.Names[i], port)
	}
	plan.Lists = slices.Repeat([]string{strings.Join(named, ",")}, plan.Nodes+1)
	plan.Wraps = slices.Repeat([][]string{{"unshare", "-m", "sh", "-c",
		`mount --bind "$0" /etc/resolv.conf && mount --bind "$1" /etc/hosts && shift && exec "$@"`, resolver, hosts}},
		plan.Nodes+1)
	c := startPlan(t, plan)
	look := c.fillUsers(40)
	server.Close()
	for i := range plan.Nodes { // pausing a node breaks all its connections
		node := c.processes[i].Cmd.Process
		err := node.Signal(syscall.SIGSTOP)
		time.Sleep(400 * time.Millisecond)
		if err = errors.Join(err, node.Signal(syscall.SIGCONT)); err != nil {
			t.Fatal(err)
		}
		c.settle()
	}
	look()
}
