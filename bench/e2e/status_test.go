package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"tandem/bench/cluster"
)

// unwrapped joins each indented line of a status to the one before, so that a phrase is found wherever it was broken.
func unwrapped(status string) string { return regexp.MustCompile(`\n +`).ReplaceAllString(status, " ") }

// runGatewayStatus runs "tandem status" and returns its exit code and what it prints, unwrapped.
func runGatewayStatus(t *testing.T, address string, flags ...string) (int, string) {
	t.Helper()
	out := bytes.Buffer{}
	ask := exec.Command(filepath.Join(binaries, "tandem"), append([]string{"status", "--gateway", "http://" + address},
		flags...)...)
	ask.Stdout, ask.Stderr = &out, &out
	_ = ask.Run() // only the exit code matters
	return ask.ProcessState.ExitCode(), unwrapped(out.String())
}

// TestWitnessesAreVisible follows the status and the metrics while a node is down: first its shards have witnesses, and
// then one of those outgrows --witness-mb.
func TestWitnessesAreVisible(t *testing.T) {
	t.Parallel()
	plan := planWithoutFailover(t, 3) // the test counts the witnesses, and the writes that have a single copy
	for i, base := 0, freePorts(t, 3); i < 3; i++ {
		plan.Metrics = append(plan.Metrics, "127.0.0.1:"+strconv.Itoa(base+i))
	}
	plan.Flags = []string{"--witness-mb", "1", "--heal-after", "never"}
	c := startPlan(t, plan)

	c.awaitAdvice("24 with two replicas")
	c.kill(0)
	c.awaitAdvice("16 with one replica and a witness, 0 with one replica, 0 not served")
	for i := range 30 {
		c.must(201, "POST", "/api/user/", fmt.Sprintf(`{"id":"w%d","name":"n","email":"e","group":1}`, i))
	}
	c.awaitAdvice("witnessed by db-1")
	awaitSeries(c, 1, `^tandem_witness_bytes.* [^0]`, 2)
	awaitSeries(c, 1, `^tandem_node_ready.* 1x`, 2)
	awaitSeries(c, 1, `^tandem_shard_copies.* 1x|^tandem_single_copy_writes_total.* [^0]`, 0)

	large := strings.Repeat("n", 8000)
	for i := range 600 {
		c.must(201, "POST", "/api/user/", fmt.Sprintf(`{"id":"l%d","name":%q,"email":"e","group":1}`, i, large))
	}
	c.awaitAdvice("alone: the witness db-2 gave up: ")
	c.awaitAdvice("alone: the witness db-1 gave up: ")
	for i := range 200 {
		c.must(201, "POST", "/api/user/", fmt.Sprintf(`{"id":"s%d","name":"n","email":"e","group":1}`, i))
	}
	awaitSeries(c, 1, `^tandem_single_copy_writes_total.* [^0]`, 2)

	c.start(0)
	c.awaitAdvice("24 with two replicas")
	awaitSeries(c, 0, `^tandem_shard_copies.* 1x|^tandem_witness_bytes.* [^0]`, 0)
}

// TestStatus checks that the output and exit code of "tandem status" follow the cluster's state while nodes are killed
// and restarted.
func TestStatus(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	c.eventually(201, "POST", "/api/user/", ada)
	// becomes waits until the command exits with code and prints all words.
	becomes := func(code int, words ...string) {
		t.Helper()
		awaitText(t, "tandem status", func() (string, error) {
			found, text := runGatewayStatus(t, c.plan.HTTP)
			return fmt.Sprintf("exit code %d: %s", found, text), nil
		}, append(words, fmt.Sprintf("exit code %d: ", code))...)
	}
	becomes(0, "HEALTHY  1 user in 24 shards", "24 with two replicas", "db-2", "live")
	_, text := runGatewayStatus(t, c.plan.HTTP, "-o", "json")
	var o struct {
		Nodes []struct{ Name, State, Build string }
	}
	if err := json.Unmarshal([]byte(text), &o); err != nil || len(o.Nodes) != 3 || o.Nodes[0].Build == "" {
		t.Errorf("JSON status: got error %v, want 3 nodes with their builds: %s", err, text)
	}
	c.kill(1)
	becomes(1, "DEGRADED  1 problem;", "db-1 is dead", "start it again", "continues without db-1", "over from db-1")
	c.awaitLog(t, "db-0", "level=INFO msg=view")
	if c.hasLogged(t, "db-0", "epoch=1 leader=") {
		t.Error("db-0 logs the first views of a new cluster, want only changes")
	}
	c.kill(2)
	becomes(2, "DOWN  ", "; at least ", "not counted", "no node serves shards")
	c.start(1)
	c.start(2)
	becomes(0, "HEALTHY", "24 with two replicas", "TIME OUT OF SYNC", "counted by db-0")

	var counted struct {
		OneReplica struct{ Seconds, ObservedSeconds float64 }
	}
	_, text = runGatewayStatus(t, c.plan.HTTP, "-o", "json")
	err := json.Unmarshal([]byte(text), &counted)
	if one := counted.OneReplica; err != nil || one.Seconds <= 0 || one.Seconds >= one.ObservedSeconds {
		t.Errorf("time on one replica after two kills: got %+v, %v; want more than 0 and less than the observed time",
			one, err)
	}

	if code, text := runGatewayStatus(t, "127.0.0.1:1"); code != 3 || !strings.Contains(text, "cannot query") {
		t.Errorf("without a gateway: got exit code %d, want 3 and an error message: %s", code, text)
	}
}

// launchJoiner starts a node with --join, without adding it.
func (c *testCluster) launchJoiner(name string, flags ...string) {
	address := fmt.Sprint("127.0.0.1:", freePorts(c.t, 1))
	join := cluster.JoinCommand(c.plan, name, address, "db-0="+c.plan.Addrs[0])
	c.processes = append(c.processes, c.launch(name, slices.Concat(join, flags)))
}

func TestWaitingNodeIsNoProblem(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)

	c.launchJoiner("db-3")
	c.awaitAdvice("HEALTHY", "tandem nodes add db-3=")
	for _, name := range []string{"db-0", "db-3"} {
		c.awaitLog(t, name, "waiting to be added")
		if c.hasLogged(t, name, "handshake rejected") {
			t.Errorf("%s warns of the waiting node", name)
		}
	}

	c.launchJoiner("db-4", "--shards", "12")
	c.awaitAdvice("DEGRADED", "but db-4 has 12", "tandem nodes add db-3=")

	c.change(cluster.Change{Action: "add", Name: "db-5", Address: fmt.Sprint("127.0.0.1:", freePorts(t, 1))})
	c.awaitLog(t, "db-0", `level=INFO msg="cannot reach a node; retrying" node=db-0 peer=db-5`)
}

// containsAll reports whether text contains all words.
func containsAll(text string, words []string) bool {
	for _, w := range words {
		if !strings.Contains(text, w) {
			return false
		}
	}
	return true
}
