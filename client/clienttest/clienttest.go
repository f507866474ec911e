// Package clienttest gives an application's tests a disposable cluster. It runs "tandem dev" from PATH, so the tests
// see the behavior of real nodes and a real gateway.
package clienttest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/client"
	"tandem/client/httpapi"
)

// Options are the settings of a cluster. All are optional.
type Options struct {
	// Indexes lists indexes and unique fields, as in "group,created,attributes.org,email:unique". The default is "email".
	Indexes string

	// Private lists the keys of the private attributes, such as "password".
	Private []string

	// Env has settings of the nodes and the gateway, such as "TANDEM_EVENT_RETENTION=forever". The test's own TANDEM_*
	// variables are not passed on, because they describe another cluster.
	Env []string
}

// Cluster is a running cluster of three nodes and a gateway.
type Cluster struct {
	Client    *client.Client // connected to URL
	URL       string         // of the gateway
	DirectURL string         // of the nodes
}

// supervisor is a script that runs a command until its own input closes, and then removes the directory $0. That also
// happens if the test times out or is killed, when no cleanup function runs.
const supervisor = `
"$@" &
trap '' HUP INT TERM  # outlive a signal to the test's process group
exec >&- 2>&-         # so that the output closes if the command exits
read -r _
kill $!
wait
rm -rf "$0"`

// Start returns an empty cluster whose indexes are ready, or fails the test. When the test ends, the cluster is stopped
// and its data is deleted. Parallel tests may each start one.
func Start(t testing.TB, options Options) Cluster {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("start a Tandem cluster: %v", err)
		}
	}

	program, err := exec.LookPath("tandem")
	if err != nil {
		check(fmt.Errorf("%w; install Tandem, or add its bin directory to PATH", err))
	}
	port, err := reservePorts(t)
	check(err)

	// Run the cluster under the supervisor.
	dir := t.TempDir()
	dev := exec.Command("/bin/sh", "-c", supervisor, dir, program, "dev", "-o", "json", "--dir", dir,
		"--http", address(port), "--port", fmt.Sprint(port+1), "--indexes", cmp.Or(options.Indexes, "email"))
	inherited := slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "TANDEM_") })
	var messages strings.Builder
	dev.Env = append(inherited, options.Env...)
	dev.Stderr = &messages

	input, err := dev.StdinPipe()
	check(err)
	output, err := dev.StdoutPipe()
	check(err)
	check(dev.Start())
	stop := func() {
		_ = input.Close()
		_ = dev.Wait() // TempDir reports a directory that cannot be removed
	}
	t.Cleanup(stop)

	// It prints its addresses once it is ready.
	var ready struct {
		Gateway string
		Nodes   []string
	}
	if json.NewDecoder(output).Decode(&ready) != nil {
		stop()
		check(fmt.Errorf("%s dev failed: %s", program, &messages))
	}

	admin, err := httpapi.New(httpapi.Flags{Gateway: ready.Gateway}, time.Minute)
	check(err)
	defer httpapi.Close(admin)
	for _, key := range options.Private {
		check(httpapi.SetPrivate(admin, key, true))
	}

	c, err := client.Connect(t.Context(), ready.Gateway, client.Options{})
	check(err)
	t.Cleanup(func() { _ = c.Close() })

	return Cluster{Client: c, URL: ready.Gateway, DirectURL: "tandem://" + strings.Join(ready.Nodes, ",")}
}

// Each cluster takes a block of ports. They lie below the ephemeral ports, which outgoing connections could take.
const (
	firstPort = 10000
	blocks    = 1000
	blockSize = 5 // a lock, the gateway and the nodes
)

// reservePorts returns the first of four free ports. It listens on the one before them until the test ends, which keeps
// the tests of all processes away from the block.
func reservePorts(t testing.TB) (_ int, err error) {
	for _, block := range rand.Perm(blocks) {
		base := firstPort + block*blockSize
		var lock net.Listener
		if lock, err = net.Listen("tcp", address(base)); err != nil {
			continue
		}

		for port := base + 1; port < base+blockSize && err == nil; port++ {
			var probe net.Listener
			if probe, err = net.Listen("tcp", address(port)); err == nil {
				err = probe.Close()
			}
		}
		if err == nil {
			t.Cleanup(func() { _ = lock.Close() })
			return base + 1, nil
		}
		_ = lock.Close()
	}

	return 0, fmt.Errorf("no free ports: %w", err)
}

func address(port int) string { return fmt.Sprint("127.0.0.1:", port) }
