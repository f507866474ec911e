package e2e

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"tandem/cli/dev"
	"tandem/shard"
	"tandem/wire/api"
)

var timedAggregators = flag.Bool("aggregators.timed", false,
	"require every read of TestAggregators to take at most 250 ms")

const (
	gatewayProcess  = 3
	firstAggregator = 4 // index into the cluster's processes
	aggregatedUsers = 90
)

// aggregated is a cluster with three aggregators, and the users that the cluster is expected to have.
type aggregated struct {
	*testCluster
	ids  []string
	want map[string]string // by id: the ETag and the body, or "" if the user is deleted
}

func partitionOf(id string) int {
	s, _ := shard.ShardOf(shard.Layout{Shards: 24}, id)
	return s % 3
}

func userOf(r reply) string {
	if r.status == http.StatusNotFound || r.status == http.StatusNoContent {
		return ""
	}
	return r.header.Get("Etag") + " " + r.body
}

// write sends a write with an Idempotency-Key, so that it causes exactly one event even if it is retried. It records
// the expected user in c.want.
func (c *aggregated) write(status int, method, id string, group int) {
	c.t.Helper()
	path, body := "/api/user", fmt.Sprintf(`{"id":%q,"name":"Zoë <%[1]s>","email":"e","group":%d}`, id, group)
	if method == "DELETE" {
		path, body = path+"/"+id, ""
	}

	c.want[id] = userOf(c.eventually(status, method, path, body))
}

// read reads a user through the gateway. It returns the user, and the source from which the gateway read it.
func (c *aggregated) read(id string) (user, from string) {
	c.t.Helper()
	began := time.Now()
	got, err := c.ask("GET", "/api/user/"+id, "")
	if took := time.Since(began); err != nil || *timedAggregators && took > 250*time.Millisecond {
		c.t.Fatalf("read %s: error %v after %v", id, err, took)
	}

	return userOf(got), got.header.Get(api.ReadFromHeader)
}

func (c *aggregated) poll(what string, holds func() bool) {
	c.t.Helper()
	for end := time.Now().Add(patience); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatal("timed out waiting until " + what)
		}
	}
}

// awaitAggregators waits until the gateway reads the current version of each user from its aggregator.
func (c *aggregated) awaitAggregators() {
	c.t.Helper()
	for _, id := range c.ids {
		c.poll("the aggregator serves "+id+" as "+c.want[id], func() bool {
			user, from := c.read(id)
			return user == c.want[id] && from == fmt.Sprintf("aggregator-%d; may-be-stale", partitionOf(id))
		})
	}
}

// direct sends a request to an aggregator. The status is 0 if that fails.
func (c *aggregated) direct(i int, path string) reply {
	response, err := c.client.Get("http://" + c.plan.Aggregators.Addrs[i] + path)
	if err != nil {
		return reply{}
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)

	return reply{status: response.StatusCode, header: response.Header, body: string(body)}
}

// metric returns the sum of a metric over some aggregators.
func (c *aggregated) metric(name string, aggregators ...int) (sum int) {
	c.t.Helper()
	for _, i := range aggregators {
		found := regexp.MustCompile(`(?m)^tandem_aggregator_` + name + ` (\d+)$`).FindStringSubmatch(c.direct(i, "/metrics").body)
		if found == nil {
			c.t.Fatalf("aggregator %d has no metric %s", i, name)
		}
		n, _ := strconv.Atoi(found[1])
		sum += n
	}

	return sum
}

// stop ends a process gracefully.
func (c *aggregated) stop(i int) {
	c.signal(i, syscall.SIGTERM)
	if <-c.processes[i].Gone; !c.processes[i].Cmd.ProcessState.Success() {
		c.t.Fatal(dev.DescribeEnd(c.processes[i]))
	}
}

func (c *aggregated) signal(i int, signal syscall.Signal) {
	succeed(c.t, c.processes[i].Cmd.Process.Signal(signal))
}

// TestAggregators checks each requirement of event-sourced reads. Each step continues with the state that the previous
// one left.
func TestAggregators(t *testing.T) {
	t.Parallel()
	plan, err := dev.WithAggregators(planTest(t, 3), 3, freePorts(t, 3))
	succeed(t, err)
	c := &aggregated{testCluster: startPlan(t, plan).judged(), want: map[string]string{}}
	for i := range aggregatedUsers {
		c.ids = append(c.ids, "user-"+strconv.Itoa(i))
		c.write(201, "POST", c.ids[i], 0)
	}

	for _, step := range []struct {
		name string
		run  func(*aggregated)
	}{
		{"the gateway forwards reads to the user's partition", checkForwarding},
		{"no event is missed while all are down", checkOutageOfAll},
		{"snapshots have only changed users, and are served before the replay", checkSnapshots},
		{"a purge reaches the snapshots, or names the aggregator", checkAggregatorPurge},
		{"reads succeed with one hung and one dead", checkHungAndDead},
		{"users are read while both replicas are down", checkBothReplicasDown},
	} {
		passed := t.Run(step.name, func(t *testing.T) {
			c.t = t
			step.run(c)
		})
		if !passed {
			return
		}
	}
}

func checkForwarding(c *aggregated) {
	c.awaitAggregators() // wait for the creates: a user that has not arrived yet would look deleted

	c.write(200, "PUT", c.ids[0], 1)
	c.write(204, "DELETE", c.ids[1], 0)
	c.awaitAggregators()

	if got := c.metric("users", 0, 1, 2); got != aggregatedUsers-1 {
		c.t.Errorf("the aggregators have %d users together, want %d", got, aggregatedUsers-1)
	}
	if got := c.direct((partitionOf(c.ids[0])+1)%3, "/api/user/"+c.ids[0]); got.status != http.StatusMisdirectedRequest {
		c.t.Errorf("another partition's aggregator: got %d %s", got.status, got.body)
	}

	tag, _, _ := strings.Cut(c.want[c.ids[0]], " ")
	c.eventually(304, "GET", "/api/user/"+c.ids[0], "", "If-None-Match", tag)
	current := c.eventually(200, "GET", "/api/user/"+c.ids[0], "", "Cache-Control", "no-cache")
	if userOf(current) != c.want[c.ids[0]] || current.header.Get(api.ReadFromHeader) != "shard" {
		c.t.Errorf("with no-cache: got %s and %v", current.body, current.header)
	}
}

func checkOutageOfAll(c *aggregated) {
	for i := range 3 {
		c.stop(firstAggregator + i)
	}

	// Write six events that cancel each other out, and then one event for each user.
	for range 2 {
		c.write(201, "POST", "brief", 0)
		c.write(200, "PUT", "brief", 1)
		c.write(204, "DELETE", "brief", 0)
	}
	c.write(201, "POST", c.ids[1], 2)
	c.write(204, "DELETE", c.ids[2], 0)
	for _, id := range c.ids[3:] {
		c.write(200, "PUT", id, 2)
	}

	// Wait until these events are too old for the shards to keep in memory, so that the aggregators must read them from
	// the event log. The write after the wait makes its shard drop them.
	time.Sleep(time.Duration(shard.RememberFor) + time.Second)
	c.write(200, "PUT", c.ids[0], 2)

	for i := range 3 {
		c.relaunch(firstAggregator + i)
	}
	c.awaitAggregators()
	c.poll("every event is replayed", func() bool { return c.metric("events_total", 0, 1, 2) >= 6+aggregatedUsers })

	if events, resets := c.metric("events_total", 0, 1, 2), c.metric("resets_total", 0, 1, 2); events != 6+aggregatedUsers ||
		resets != 0 {
		c.t.Errorf("got %d events and %d resets, want %d and none", events, resets, 6+aggregatedUsers)
	}
}

func checkSnapshots(c *aggregated) {
	id := c.ids[0]
	i := partitionOf(id)
	c.stop(firstAggregator + i) // restart the aggregator, so that its count of events starts at 0
	c.relaunch(firstAggregator + i)

	for group := range 99 {
		c.write(200, "PUT", id, 100+group)
	}
	c.awaitAggregators()
	if got := c.metric("snapshots_total", i); got != 0 {
		c.t.Errorf("after 99 events: got %d snapshots", got)
	}

	c.write(200, "PUT", id, 199)
	c.poll("a snapshot is saved", func() bool { return c.metric("saved_users_total", i) > 0 })
	if saved, users := c.metric("saved_users_total", i), c.metric("users", i); saved != 1 || users < 10 {
		c.t.Errorf("the snapshot has %d of %d users, want the one that changed", saved, users)
	}

	saved := c.want[id]
	for group := range 5 {
		c.write(200, "PUT", id, 200+group)
	}
	c.awaitAggregators()

	// Without the gateway there is no feed, so the aggregator can only serve its snapshot.
	c.kill(firstAggregator + i)
	c.stop(gatewayProcess)
	c.relaunch(firstAggregator + i)
	c.poll("the aggregator responds", func() bool { return c.direct(i, "/api/user/"+id).status != 0 })
	if got := userOf(c.direct(i, "/api/user/"+id)); got != saved {
		c.t.Errorf("before the replay: got %s, want %s", got, saved)
	}

	c.start(gatewayProcess)
	c.awaitAggregators()
	if got := c.metric("events_total", i); got != 5 {
		c.t.Errorf("replayed %d events, want the 5 after the snapshot", got)
	}
}

func checkAggregatorPurge(c *aggregated) {
	const id = "user-to-erase"
	i := partitionOf(id)
	isSaved := func() bool {
		files, _ := filepath.Glob(filepath.Join(c.plan.Dir, "*", "users.snapshot*"))
		return slices.ContainsFunc(files, func(file string) bool {
			saved, _ := os.ReadFile(file)
			return bytes.Contains(saved, []byte(id))
		})
	}
	purge := func(name string) (progress api.ClusterPurge) {
		c.poll("the aggregators finish", func() bool {
			succeed(c.t, json.Unmarshal([]byte(c.eventually(200, "PUT", "/purge/"+name, "").body), &progress))
			return !slices.ContainsFunc(progress.Aggregators, func(a api.NodePurge) bool { return a.State == "running" })
		})
		return progress
	}

	c.write(201, "POST", id, 0)
	c.poll("the aggregator has the user", func() bool { return c.direct(i, "/api/user/"+id).status == 200 })
	c.stop(firstAggregator + i)
	c.write(204, "DELETE", id, 0)
	if got := purge("first").Aggregators[i]; got.State != "unreachable" || !isSaved() {
		c.t.Errorf("got %+v, want an unreachable aggregator whose snapshot has the user", got)
	}

	c.relaunch(firstAggregator + i)
	c.awaitAggregators()
	for _, got := range purge("first").Aggregators {
		if got.State != "purged" || got.NotCovered != nil || isSaved() {
			c.t.Errorf("got %+v, want it purged, and the user in no snapshot", got)
		}
	}
}

func checkHungAndDead(c *aggregated) {
	c.signal(firstAggregator, syscall.SIGSTOP)
	c.poll("the signal has stopped the aggregator", func() bool {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.processes[firstAggregator].Cmd.Process.Pid))
		return strings.Contains(string(status), "T (stopped)")
	})
	c.kill(firstAggregator + 1)

	for _, id := range c.ids {
		if user, from := c.read(id); user != c.want[id] || partitionOf(id) < 2 && from != "shard" {
			c.t.Errorf("%s: got %s from %q, want %s", id, user, from, c.want[id])
		}
	}

	listed := regexp.MustCompile(`(?m)^aggregator-1 .* 1/3 +unreachable: .+\naggregator-2 .* live$`)
	c.poll("the status names the dead aggregator", func() bool {
		// Ignore the exit code: on a busy machine the cluster may be degraded.
		out, _ := c.tandemCommand("status").Output()
		return listed.MatchString(unwrapped(string(out)))
	})

	c.signal(firstAggregator, syscall.SIGCONT)
	c.relaunch(firstAggregator + 1)
	c.awaitAggregators()
}

func checkBothReplicasDown(c *aggregated) {
	c.kill(0)
	c.kill(1)

	// db-0 and db-1 have the shards of partition 0.
	lost := c.ids[slices.IndexFunc(c.ids, func(id string) bool { return partitionOf(id) == 0 })]
	c.must(503, "GET", "/api/user/"+lost, "", "Cache-Control", "no-cache")
	c.awaitAggregators()

	c.poll("the read is marked as stale", func() bool {
		got, err := c.ask("GET", "/api/user/"+lost, "")
		return err == nil && userOf(got) == c.want[lost] && got.header.Get(api.DisconnectedHeader) == "true"
	})
	c.poll("the status calls the aggregator stale", func() bool {
		out, _ := c.tandemCommand("status").Output()
		return strings.Contains(unwrapped(string(out)), "live, but stale: the feed has no news of the shards [0 3 ")
	})
}
