package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/cli/dev"
	"tandem/client"
)

// network is a cluster in which every connection passes a proxy that can hold bytes back and deliver them late:
//
//	app → gateway-0, gateway-1 → db-0, db-1, db-2    over HTTP/1 and HTTP/2; each gateway is one process for each
//	app → nginx-0, nginx-1 → both gateways
//	app → db-0, db-1, db-2
type network struct {
	*testCluster
	hops  []cluster.Hop
	pids  map[string][]int  // by name
	urls  map[string]string // the client's, by transport
	certs string
}

func startNetwork(t *testing.T) *network {
	plan := planTest(t, 3)
	n := &network{testCluster: &testCluster{t: t, plan: plan}, pids: map[string][]int{}, certs: t.TempDir()}
	succeed(t, exec.Command(filepath.Join(binaries, "node"), "certs", "init", "--dir", n.certs).Run())

	for _, name := range dev.ProcessNames(plan) {
		plan.Lists = append(plan.Lists, n.nodesFrom(name))
	}
	n.testCluster = startPlan(t, plan)
	for i, name := range plan.Names {
		n.pids[name] = []int{n.processes[i].Cmd.Process.Pid}

		// A process that is cut off also tries the address in the cluster's own list, so that must lead nowhere.
		n.change(cluster.Change{Action: "set-address", Node: name, Address: n.hop("", name, "127.0.0.1:0")})
	}
	n.kill(plan.Nodes)

	var plain, http1, http2, proxies []string
	for i, name := range []string{"gateway-0", "gateway-1"} {
		plain = append(plain, n.startGateway(name, "http"))
		http1 = append(http1, n.hop("app", name, plain[i]))
		secure := n.startGateway(name, "https", "--https-cert", n.certs+"/rest/tls.crt", "--https-key", n.certs+"/rest/tls.key")
		http2 = append(http2, n.hop("app", name, secure))
	}
	for _, name := range []string{"nginx-0", "nginx-1"} {
		config := strings.Replace(readManual(t, "deploy/proxies/nginx.conf"), "10.0.0.2:8080", n.hop(name, "gateway-1", plain[1]), 1)
		address, pid := launchProxy(t, "nginx", config, n.hop(name, "gateway-0", plain[0]))
		n.pids[name] = []int{pid}
		proxies = append(proxies, n.hop("app", name, address))
	}

	n.urls = map[string]string{"http1": "http://" + strings.Join(http1, ","), "http2": "https://" + strings.Join(http2, ","),
		"nginx": "http://" + strings.Join(proxies, ","), "direct": "tandem://" + n.nodesFrom("app")}
	return n
}

// hop returns the address at which one process reaches another.
func (n *network) hop(from, to, address string) string {
	if from == to {
		return address
	}
	hop, err := cluster.OpenHop(from, to, address)
	succeed(n.t, err)
	n.t.Cleanup(hop.Close)
	n.hops = append(n.hops, hop)
	return hop.Address
}

// nodesFrom returns a process's list of the nodes.
func (n *network) nodesFrom(from string) string {
	var members []string
	for i, name := range n.plan.Names {
		members = append(members, name+"="+n.hop(from, name, n.plan.Addrs[i]))
	}
	return strings.Join(members, ",")
}

// startGateway starts a further gateway, and returns its address once it serves.
func (n *network) startGateway(name, scheme string, flags ...string) string {
	address := fmt.Sprint("127.0.0.1:", freePorts(n.t, 1))
	argv := append(dev.Commands(n.plan)[n.plan.Nodes], "--listen", address, "--nodes", n.nodesFrom(name))
	p := n.launch(name+"-"+scheme, append(argv, flags...))
	n.processes, n.pids[name] = append(n.processes, p), append(n.pids[name], p.Cmd.Process.Pid)

	n.connect(scheme + "://" + address).Close()
	return address
}

// connect returns a client once it has reached every shard.
func (n *network) connect(url string) *client.Client {
	var options client.Options
	if strings.HasPrefix(url, "https") {
		options.CAFile = n.certs + "/rest/ca.crt"
	}
	var c *client.Client
	awaitText(n.t, url, func() (_ string, err error) {
		c, err = client.Connect(n.t.Context(), url, options)
		return "", err
	})
	n.t.Cleanup(func() { c.Close() })
	awaitText(n.t, url, func() (string, error) { return "", errOf(c.Count(n.t.Context(), client.Query{})) })
	return c
}

// suffer puts some faults into effect, and waits. They last until heal is called. Each is "pause A", "cut A from B", or
// "cut A to B" for one direction.
func (n *network) suffer(faults []string, length time.Duration) (heal func()) {
	var cuts []cluster.Step
	var paused []int
	wait := func() { time.Sleep(length) }
	for _, fault := range faults {
		switch words := strings.Fields(fault); {
		case fault == "pause app":
			wait = func() { n.pauseSelf(length) }
		case words[0] == cluster.FaultPause:
			paused = append(paused, n.pids[words[1]]...)
		default:
			cuts = append(cuts, cluster.Step{Kind: cluster.FaultCut, Node: words[1], OneWay: words[2] == "to", Other: words[3]})
		}
	}

	apply := func(cuts []cluster.Step, signal syscall.Signal) {
		for _, hop := range n.hops {
			hop.Apply(cuts)
		}
		for _, pid := range paused {
			succeed(n.t, syscall.Kill(pid, signal))
		}
	}
	apply(cuts, syscall.SIGSTOP)
	wait()
	return func() { apply(nil, syscall.SIGCONT) }
}

// pauseSelf stops this process, and with it all hops. It first gives the callers time to run into the other faults.
func (n *network) pauseSelf(length time.Duration) {
	script := fmt.Sprintf("sleep 0.4; kill -STOP %d; sleep %f; kill -CONT %[1]d", os.Getpid(), length.Seconds())
	succeed(n.t, exec.Command("sh", "-c", script).Run())
}
