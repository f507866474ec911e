package e2e

import (
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/cli/dev"
	"tandem/internal/slow"
	"tandem/wire"
)

const (
	unauthenticatedClients = 2000 // concurrent connections from unauthenticated clients
	maxKiBPerClient        = 128  // the memory that each may use, in KiB, including what its handshake leaves allocated
	halfRequest            = "GET /api/user HTTP/1.1\r\nHost: x\r\nX: "
	halfHandshake          = "\x16\x03\x01\x02\x00\x01"
)

// halfGreeting is an incomplete handshake: the start of a 4 KiB frame, which is the largest that a handshake may be.
var halfGreeting = string([]byte{wire.Uint32Byte, 0, 0, 0x10, 0}) + strings.Repeat("x", 4000)

// exposedProcess describes a process that runs without its peers, and the data (says) that an unauthenticated client
// sends it. If handshake is set, the client sends the data over TLS.
type exposedProcess struct {
	program   string
	certified bool
	says      string
	handshake bool
}

// startAlone starts a node or a gateway and returns its addresses: first for requests, then, for a node, for metrics.
func startAlone(t *testing.T, v exposedProcess) (addresses []string, p dev.Process) {
	t.Helper()
	if err := buildAll(); err != nil {
		t.Fatal(err)
	}
	dir, port := t.TempDir(), freePorts(t, 4)
	address := fmt.Sprint("127.0.0.1:", port)
	addresses = []string{address}
	args := []string{"--listen", address, "--nodes",
		fmt.Sprintf("db-0=%s,db-1=127.0.0.1:%d,db-2=127.0.0.1:%d", address, port+1, port+2)}
	certDir, rest := "gateway", filepath.Join(dir, "rest")
	if v.program == "node" {
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", port+3))
		certDir, args = "db-0", append(args, "--name", "db-0", "--data", filepath.Join(dir, "data"), "--metrics-listen",
			addresses[1])
	}
	if v.certified {
		init := exec.Command(filepath.Join(binaries, "node"), "certs", "init", "--dir", dir)
		if out, err := init.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		args = append(args, "--certs", filepath.Join(dir, certDir))
	}
	if v.certified && v.program == "gateway" {
		args = append(args, "--https-cert", filepath.Join(rest, "tls.crt"), "--https-key", filepath.Join(rest, "tls.key"))
	}
	p = dev.Process{Name: v.program, Cmd: exec.Command(filepath.Join(binaries, v.program), args...)}
	if err := p.Cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Cmd.Process.Kill(); _ = p.Cmd.Wait() })
	for _, at := range addresses {
		awaitPort(t, at)
	}
	return addresses, p
}

// visit connects without a client certificate and sends v.says.
func visit(address string, v exposedProcess) (net.Conn, error) {
	conn, err := net.Dial("tcp", address)
	if err == nil && v.handshake {
		secured := tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
		conn, err = secured, secured.Handshake()
	}
	if err == nil {
		_, err = conn.Write([]byte(v.says))
	}
	return conn, err
}

// TestMemoryOfUnauthenticatedConnections measures the memory that each such connection uses.
func TestMemoryOfUnauthenticatedConnections(t *testing.T) {
	slow.Test(t, "opens thousands of connections beyond those of TestHostileClients")
	t.Parallel()
	cases := []exposedProcess{{"gateway", false, "", false}, {"gateway", false, halfRequest, false},
		{"gateway", true, "", false}, {"gateway", true, halfHandshake, false}, {"gateway", true, halfRequest, true},
		{"node", false, "", false}, {"node", false, halfGreeting, false},
		{"node", true, "", false}, {"node", true, halfHandshake, false}, {"node", true, "", true}}
	addresses, processes := make([][]string, len(cases)), make([]dev.Process, len(cases))
	for i, v := range cases {
		addresses[i], processes[i] = startAlone(t, v)
	}
	time.Sleep(time.Second) // let their startup work finish

	for i, v := range cases {
		t.Run(fmt.Sprintf("%s, TLS %t, sends %.6q", v.program, v.certified, v.says), func(t *testing.T) {
			address, p := addresses[i][0], processes[i]
			before, open, lock, all := resident(t, p), []net.Conn{}, sync.Mutex{}, sync.WaitGroup{}
			for range 20 {
				all.Go(func() {
					for range unauthenticatedClients / 20 {
						conn, err := visit(address, v)
						if err != nil {
							t.Error(err)
							return
						}
						lock.Lock()
						open = append(open, conn)
						lock.Unlock()
					}
				})
			}
			all.Wait()
			time.Sleep(200 * time.Millisecond)
			each := float64(resident(t, p)-before) / unauthenticatedClients
			for _, conn := range open {
				conn.Close()
			}
			if t.Logf("%.1f KiB each", each); each > maxKiBPerClient {
				t.Errorf("got %.0f KiB per connection, want at most %d", each, maxKiBPerClient)
			}
		})
	}
}

// TestGarbageAtEveryPort sends random bytes, TLS to plaintext ports, and plaintext to TLS ports. The process must keep
// running, and its memory must not grow.
func TestGarbageAtEveryPort(t *testing.T) {
	slow.Test(t, "opens thousands of connections beyond those of TestHostileClients")
	t.Parallel()
	hello := halfHandshake + strings.Repeat("\x00", 0x1fb) // pad the TLS record to the length that it announces
	for _, v := range []exposedProcess{{program: "gateway"}, {program: "gateway", certified: true}, {program: "node"},
		{program: "node", certified: true}} {
		t.Run(fmt.Sprintf("%s, TLS %t", v.program, v.certified), func(t *testing.T) {
			addresses, p := startAlone(t, v)
			random, before := rand.New(rand.NewPCG(3, 4)), 0

			// The plain gateway keeps some connections for half a second after its response, so they must overlap.
			var senders errgroup.Group
			senders.SetLimit(32)
			for i := range 2000 {
				if i == 200 { // by now the process has seen every kind of input
					_ = senders.Wait()
					before = resident(t, p)
				}
				junk := make([]byte, 1+random.IntN(3000))
				for k := range junk {
					junk[k] = byte(random.Uint32())
				}
				output := []string{string(junk), hello, halfHandshake + string(junk), halfRequest + "\r\n\r\n", "STATUS\n",
					halfGreeting + string(junk), "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + string(junk)}[i%7]
				for _, at := range addresses {
					senders.Go(func() error {
						sendRaw(t, at, []byte(output), true)
						return nil
					})
				}
				if v.certified && i%10 == 0 { // also send it over TLS
					if conn, err := visit(addresses[0], exposedProcess{says: output, handshake: true}); err == nil {
						conn.Close()
					}
				}
			}
			_ = senders.Wait()

			if after := resident(t, p); after-before > 32<<10 {
				t.Errorf("memory grew from %d KiB to %d KiB, want at most 32 MiB more", before, after)
			}
			for _, at := range addresses {
				awaitPort(t, at) // the process is still running
			}
		})
	}
}

// trickleVariable is the environment variable that makes the test binary act only as slow clients of an address, until
// its input is closed. In a separate process, they do not delay the clients that measure latency.
const trickleVariable = "TANDEM_TEST_TRICKLE"

// slowClients is the number of slow clients. Some are always reconnecting, which leaves about 5,000 connected.
const slowClients = 6400

// trickleAll runs the slow clients. A third trickle a header, a third trickle a body, and a third never read their
// response.
func trickleAll(address string) {
	body := "POST /api/user HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 9999\r\n\r\n"
	go func() {
		for i := range slowClients {
			go trickle(address, []string{halfRequest, body, "GET /api/user?limit=20 HTTP/1.1\r\nHost: x\r\n\r\n"}[i%3])
			time.Sleep(trickleIn / slowClients)
		}
	}()
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// trickleIn is the period over which the slow clients start. Otherwise they would all be disconnected, and reconnect,
// at the same time.
const trickleIn = 10 * time.Second

// trickle is a slow client. It sends the string first at once and then one byte per second, and reconnects when its
// connection is closed. It never reads.
func trickle(address, first string) {
	for {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			_, err = conn.Write([]byte(first))
		}
		for ; err == nil; time.Sleep(time.Second) {
			_, err = conn.Write([]byte("x"))
		}
		if conn != nil {
			conn.Close()
		}
	}
}

// latencies has several clients read a user repeatedly on a fixed schedule. It returns the latencies, measured from
// each request's scheduled time, in ascending order.
func latencies(c *testCluster, clients int, every, during time.Duration) []time.Duration {
	took, lock, all, began := []time.Duration{}, sync.Mutex{}, sync.WaitGroup{}, time.Now()
	for i := range clients {
		all.Go(func() {
			mine := []time.Duration{}
			for due := began.Add(every * time.Duration(i) / time.Duration(clients)); due.Before(began.Add(during)); due = due.Add(every) {
				time.Sleep(time.Until(due))
				got, err := c.ask("GET", "/api/user/13AE742", "")
				if mine = append(mine, time.Since(due)); err != nil || got.status != http.StatusOK {
					c.t.Errorf("got error %v and status %d, want 200", err, got.status)
				}
			}
			lock.Lock()
			took = append(took, mine...)
			lock.Unlock()
		})
	}
	all.Wait()
	slices.Sort(took)
	return took
}

// TestSlowClientsDoNotBlockOthers runs 5,000 clients that send a header or a body at one byte per second, or never read
// their response. All other clients must be served. The test logs their latency with and without the slow clients.
//
// It does not run in parallel, because a gateway that is short of CPU time sheds requests, and none may fail.
func TestSlowClientsDoNotBlockOthers(t *testing.T) {
	slow.Test(t, "takes the machine for 20 s")
	c := startTest(t, 3)
	c.must(201, "POST", "/api/user/", ada)
	alone := latencies(c, 20, 40*time.Millisecond, 5*time.Second)
	others := exec.Command("nice", "-n", "19", os.Args[0])
	others.Env = append(os.Environ(), trickleVariable+"="+c.plan.HTTP)
	input, err := others.StdinPipe()
	if err == nil {
		err = others.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { input.Close(); _ = others.Wait() }()
	for end, open := time.Now().Add(patience), []os.DirEntry(nil); len(open) < 5000; time.Sleep(time.Second) {
		if open, err = os.ReadDir(fmt.Sprintf("/proc/%d/fd", others.Process.Pid)); err != nil || time.Now().After(end) {
			t.Fatalf("got %d connected slow clients (error: %v), want 5000", len(open), err)
		}
	}
	beside := latencies(c, 20, 40*time.Millisecond, 5*time.Second)
	t.Logf("median %v without slow clients, %v with them; p99 %v without, %v with them",
		alone[len(alone)/2], beside[len(beside)/2],
		alone[len(alone)*99/100], beside[len(beside)*99/100])
}
