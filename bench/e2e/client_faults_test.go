package e2e

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"tandem/bench/cluster"
	"tandem/cli/dev"
	"tandem/client"
	"tandem/internal/slow"
)

// keepCounting has several callers increment a user each, until the returned function is called. An increment is
// conditional, so one that is lost or applied twice makes the next one fail. progress waits for further increments by
// every caller.
func keepCounting(t *testing.T, c *client.Client) (progress, stop func()) {
	var callers sync.WaitGroup
	var stopped atomic.Bool
	counts := make([]atomic.Int64, 24)

	for i := range counts {
		user, err := c.Create(t.Context(), client.User{})
		succeed(t, err)
		callers.Go(func() {
			for !stopped.Load() {
				user, err = c.Update(t.Context(), user.ID, client.Patch{Group: new(user.Group + 1)}, client.IfMatch(user.ETag))
				if err == nil {
					user, err = c.Get(t.Context(), user.ID)
				}
				if err == nil && i == 0 {
					_, err = idsOf(c.List(t.Context(), client.Query{}))
				}
				if want := counts[i].Add(1); err != nil || user.Group != want {
					t.Errorf("got the count %d, %v; want %d", user.Group, err, want)
					return
				}
				time.Sleep(5 * time.Millisecond)
			}
		})
	}

	progress = func() {
		for i := range counts {
			for want := counts[i].Load() + 2; counts[i].Load() < want && !t.Failed(); {
				time.Sleep(time.Millisecond)
			}
		}
	}
	stop = sync.OnceFunc(func() {
		stopped.Store(true)
		callers.Wait()
	})
	t.Cleanup(stop)
	return progress, stop
}

func TestClientOutlastsNodeFailures(t *testing.T) {
	t.Parallel()
	for _, transport := range []string{"rest", "direct"} {
		t.Run(transport, func(t *testing.T) {
			nodes := startTest(t, 3)
			url := nodes.clientURLs()[transport]
			c := connect(t, url, client.Options{})
			progress, stop := keepCounting(t, c)

			progress()
			nodes.kill(0)
			progress()
			succeed(t, errOf(connect(t, url, client.Options{}).Create(t.Context(), client.User{})))
			nodes.start(0)
			nodes.settle()

			succeed(t, nodes.processes[1].Cmd.Process.Signal(syscall.SIGSTOP))
			progress()
			succeed(t, nodes.processes[1].Cmd.Process.Signal(syscall.SIGCONT))
			progress()
			stop()

			// A write that reaches paused nodes may still be applied. One that finds no node cannot be.
			nodes.settle()
			for i := range 3 {
				succeed(t, nodes.processes[i].Cmd.Process.Signal(syscall.SIGSTOP))
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if _, err := c.Create(ctx, client.User{}); !errors.Is(err, client.ErrUncertain) {
				t.Errorf("with all nodes paused: got %v, want an uncertain write", err)
			}
			for i := range 3 {
				nodes.kill(i)
			}
			wantClass(t, errOf(c.Get(t.Context(), "a")), client.ErrUnavailable, "")
			wantClass(t, errOf(c.Create(t.Context(), client.User{})), client.ErrUnavailable, "")
		})
	}
}

func TestClientFollowsChangesOfTheNodes(t *testing.T) {
	t.Parallel()
	nodes := startTest(t, 3)
	progress, stop := keepCounting(t, connect(t, nodes.clientURLs()["direct"], client.Options{}))

	address := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	join := cluster.JoinCommand(nodes.plan, "db-3", address, "db-1="+nodes.plan.Addrs[1])
	nodes.processes = append(nodes.processes, nodes.launch("db-3", join))
	nodes.change(cluster.Change{Action: "replace", Node: "db-0", Name: "db-3", Address: address})
	nodes.awaitNodes([]string{"db-1", "db-2", "db-3"})
	nodes.kill(0)
	progress()
	stop()

	for _, url := range []string{nodes.clientURLs()["direct"], "tandem://" + address} {
		if n, err := connect(t, url, client.Options{}).Count(t.Context(), client.Query{}); n != 24 {
			t.Errorf("a new client of %s counted %d users, %v", url, n, err)
		}
	}
}

func TestClientFailsOverBetweenGateways(t *testing.T) {
	t.Parallel()
	nodes := startTest(t, 3)
	const first, second = 3, 4
	address := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	command := append(dev.Commands(nodes.plan)[first], "--listen", address)
	nodes.processes = append(nodes.processes, nodes.launch("gateway-2", command))
	succeed(t, dev.AwaitGateway(t.Context(), nodes.processes[second], address))

	c := connect(t, "http://"+nodes.plan.HTTP+","+address, client.Options{})
	var start client.Change
	for start = range c.Changes(t.Context(), client.Feed{}) {
	}
	progress, stop := keepCounting(t, c)

	// The feed must deliver each count of each user once, in order, until the user "last" appears.
	followed := make(chan error, 1)
	go func() {
		counts := map[string]int64{}
		for change, err := range c.Changes(t.Context(), client.Feed{Since: start.Token, Follow: true}) {
			user := change.User
			if change.Kind == client.Updated && user.Group != counts[user.ID]+1 {
				err = fmt.Errorf("the feed has the count %d after %d", user.Group, counts[user.ID])
			}
			if counts[user.ID] = user.Group; err != nil || user.ID == "last" {
				followed <- err
				return
			}
		}
	}()

	progress()
	nodes.kill(first)
	progress()
	nodes.start(first)
	nodes.kill(second)
	progress()
	stop()

	succeed(t, errOf(c.Create(t.Context(), client.User{ID: "last"})))
	succeed(t, <-followed)
}

// libraryGoroutines returns the stacks of the goroutines that a client can start.
func libraryGoroutines() []string {
	stacks := make([]byte, 8<<20)
	all := strings.Split(string(stacks[:runtime.Stack(stacks, true)]), "\n\n")
	return slices.DeleteFunc(all, func(stack string) bool {
		return !slices.ContainsFunc([]string{"tandem/client", "tandem/router", "tandem/wire",
			"tandem/internal", "net/http."},
			func(path string) bool { return strings.Contains(stack, "\n"+path) })
	})
}

// awaitNoMoreGoroutines waits until at most n goroutines of the library remain.
func awaitNoMoreGoroutines(t *testing.T, n int) {
	t.Helper()
	for end := time.Now().Add(patience); len(libraryGoroutines()) > n; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("want at most %d goroutines:\n%s", n, strings.Join(libraryGoroutines(), "\n\n"))
		}
	}
}

func TestClientCloseEndsEverything(t *testing.T) {
	if ranInOwnProcess(t) {
		return
	}

	nodes := startTest(t, 3)
	nodes.kill(2) // so that some links are dialing
	before := len(libraryGoroutines())

	for transport, url := range nodes.clientURLs() {
		c := connect(t, strings.ReplaceAll(url, "127.0.0.1", "localhost"), client.Options{MaxInFlight: map[string]int{"direct": 2}[transport]})
		var callers, began sync.WaitGroup
		for range 8 {
			began.Add(1)
			callers.Go(func() {
				_, err := c.Get(t.Context(), "a")
				for began.Done(); !errors.Is(err, client.ErrClosed); {
					_, err = c.Get(t.Context(), "a")
				}
			})
		}
		callers.Go(func() {
			for range c.Changes(t.Context(), client.Feed{Follow: true}) {
			}
		})

		began.Wait()
		succeed(t, c.Close())
		callers.Wait()
		wantClass(t, errOf(c.Create(t.Context(), client.User{})), client.ErrClosed, "")
		awaitNoMoreGoroutines(t, before)
	}
}

// It does not run in parallel, because it takes all the CPU time that it can get.
func TestClientCrowds(t *testing.T) {
	slow.Test(t, "takes the machine for 44,000 writes")
	nodes := startWithoutFailover(t, 3) // the test counts view changes
	_, _, before := nodes.ledBy("")
	total := 0

	for _, crowd := range []struct{ clients, callers int }{{1, 4000}, {200, 2}} {
		t.Run(fmt.Sprint(crowd), func(t *testing.T) {
			var clients []*client.Client
			for range crowd.clients {
				clients = append(clients, connect(t, nodes.clientURLs()["direct"], client.Options{}))
			}

			const writes = 10
			var callers sync.WaitGroup
			for i := range crowd.clients * crowd.callers {
				callers.Go(func() {
					for n := 0; n < writes && !t.Failed(); n++ {
						if _, err := clients[i%len(clients)].Create(t.Context(), client.User{Name: "Ada"}); err != nil {
							t.Error(err)
						}
					}
				})
			}
			callers.Wait()
			total += crowd.clients * crowd.callers * writes
		})
	}

	_, _, after := nodes.ledBy("")
	if users := nodes.count(); users != uint64(total) || after != before {
		t.Errorf("got %d users and %d view changes, want %d and none", users, after-before, total)
	}
}
