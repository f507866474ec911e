package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"tandem/bench/check"
	"tandem/bench/workload"
	"tandem/internal/slow"
)

// served returns each node's counters of requests served so far.
func (c *testCluster) served() []map[string]uint64 {
	all := make([]map[string]uint64, c.plan.Nodes)
	for i := range all {
		all[i] = c.status(i).Served
	}
	return all
}

// TestNodesTouched checks that a request needs only a few nodes, whatever the cluster's size; shards are placed to
// achieve that. A response header reports the number, and the nodes' own counters must confirm it. Requests that the
// gateway retried, as happens on a busy machine, are not checked.
func TestNodesTouched(t *testing.T) {
	t.Parallel()
	checkNodesTouched(t, 5)
}

func TestNodesTouchedAtOtherSizes(t *testing.T) {
	slow.Test(t, "a variation of TestNodesTouched")
	t.Parallel()
	for _, nodes := range []int{3, 9} {
		t.Run(fmt.Sprintf("N=%d", nodes), func(t *testing.T) { checkNodesTouched(t, nodes) })
	}
}

func checkNodesTouched(t *testing.T, nodes int) {
	c := startWithoutFailover(t, nodes) // a failover would change the nodes that are touched
	half := nodes/2 + 1
	for i := range uint64(40) {
		u := workload.MakeUser(7, i)
		c.touches(t, "create", 2, 2, 201, "POST", "/api/user/", userJSON(u))
		c.touches(t, "get", 2, 2, 200, "GET", "/api/user/"+u.ID, "")
		c.touches(t, "update", 2, 2, 200, "PUT", "/api/user/", `{"id":"`+u.ID+`","group":5}`)
		c.touches(t, "count", 1, half, 200, "GET", "/api/user/count", "")
		c.touches(t, "list", 1, half, 200, "GET", fmt.Sprintf("/api/user?offset=%d&limit=10", i/2), "")
		if i%4 == 0 {
			c.touches(t, "delete", 2, 2, 204, "DELETE", "/api/user/"+u.ID, "")
		}
	}
	c.touches(t, "whole list", 1, half, 200, "GET", "/api/user?limit=1000", "")
	c.touches(t, "missing", 2, 2, 404, "GET", "/api/user/nobody", "")
	if c.measured < 150 { // the test sends about 212 requests
		t.Errorf("got %d requests that needed no retry, want at least 150", c.measured)
	}
}

// preventFailover gives the settings of noFailover to the clusters that bench starts during a test.
func preventFailover(t *testing.T) {
	for _, setting := range noFailover {
		name, value, _ := strings.Cut(setting, "=")
		t.Setenv(name, value)
	}
}

// bench micro measures the same: a read needs two nodes, and so does a write, even if it is rejected.
func TestMicroCountsNodes(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	// A retry would add to the nodes that are touched.
	code, out := runBenchWith(t, noFailover, "micro", "--bin", binaries, "--nodes", "3", "--operations", "200")
	if code != check.ExitPass {
		t.Fatalf("got exit code %d, want ExitPass: %s", code, out)
	}
	for kind, want := range map[string]string{
		workload.OpGet: `.*  2: \d\d.*`, workload.OpCount: `  [12]: \d.*`, workload.OpList: `  [12]: \d.*`,
		workload.OpUpdate: `.*  2: \d.*`, workload.OpDelete: `.*  2: \d.*`,
		workload.OpCreate: `(  1: \d\d?)?  2: \d.*`, // none of the load phase's 100 creates is rejected
		"count-by":        `  [12]: \d.*`, "list-by": `  [12]: \d.*`, "search": `  [12]: \d.*`,
	} {
		if line := regexp.MustCompile(`(?m)^    3  ` + kind + ` *` + want + `$`); !line.MatchString(out) {
			t.Errorf("no line matches %v in %s", line, out)
		}
	}
}

// retries returns the number of retries that the gateway has made so far.
func (c *testCluster) retries() (n int) {
	for _, line := range retriesLine.FindAllStringSubmatch(c.must(200, "GET", "/metrics", "").body, -1) {
		one, _ := strconv.Atoi(line[1]) // the pattern matches only digits
		n += one
	}
	return n
}

var retriesLine = regexp.MustCompile(`(?m)^tandem_retries_total\{[^}]*\} (\d+)$`)

// touches sends a request and checks that it needed between least and most nodes, according to both its response header
// and the nodes' counters. A request that was retried is not checked.
func (c *testCluster) touches(t *testing.T, what string, least, most, want int, method, path, body string) {
	t.Helper()
	before, retries := c.served(), c.retries()
	got := c.must(want, method, path, body)
	after := c.served()
	if c.retries() != retries {
		return
	}
	c.measured++
	asked := []string{}
	for i := range after {
		for _, kind := range []string{"get", "write", "count", "list", "append"} {
			if n := after[i][kind] - before[i][kind]; n > 0 {
				asked = append(asked, c.plan.Names[i])
			}
		}
	}
	asked = slices.Compact(asked)
	if what == "get" || what == "missing" { // the counters omit confirmations, which bench micro sees
		asked = append(asked, "its backup")
	}
	if len(asked) < least || len(asked) > most {
		t.Errorf("%s: got the nodes %v, want %d to %d nodes", what, asked, least, most)
	}
	if n := got.touched(); n != len(asked) {
		t.Errorf("%s: the header reports %d nodes, but %v received requests", what, n, asked)
	}
}
