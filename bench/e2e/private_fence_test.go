package e2e

import (
	"bufio"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"tandem/cli/backup/manifest"
	"tandem/cli/dev"
	"tandem/client"
	"tandem/internal/kafka"
	"tandem/wire/api"
)

// shows returns a function that reads the marked user at an address.
func (c *testCluster) shows(address, query string) func() (string, error) {
	return func() (string, error) {
		_, text := probe{method: "GET", path: markedPath + query}.send(c, address, "none")
		return text, nil
	}
}

func TestMarkingFencesWhateverWasRunning(t *testing.T) {
	t.Parallel()
	plan, err := dev.WithAggregators(planTest(t, 3), 1, freePorts(t, 1))
	succeed(t, err)
	n := &network{testCluster: startPlan(t, plan), pids: map[string][]int{}}
	remote, aggregator := n.startGateway("remote", "http"), plan.Aggregators.Addrs[0]
	clients := []*client.Client{n.connect("http://" + plan.HTTP), n.connect("tandem://" + n.nodesFrom("app"))}

	n.plant(markedID, marker)
	awaitText(t, "a read from the aggregator", n.shows(remote, ""), marker, "may-be-stale")
	saved := t.TempDir()
	n.followBackup(saved)
	n.eventually(200, "PATCH", markedPath, `{"group":8}`, "Idempotency-Key", "k")
	feed, err := http.Get("http://" + plan.HTTP + "/api/user/changes?since=now&follow=true")
	succeed(t, err)
	defer feed.Body.Close()

	heal := n.suffer([]string{"cut remote from db-0", "cut remote from db-1", "cut remote from db-2"}, 0)
	n.kill(2)
	awaitText(t, "marking", func() (string, error) { return "", n.tandemCommand("private", "add", "pin").Run() })
	for _, address := range []string{aggregator, remote, plan.HTTP} {
		text, _ := n.shows(address, "")()
		lacksMarker(t, address, text)
	}
	lacksMarker(t, "a repeated write", n.eventually(200, "PATCH", markedPath, `{"group":8}`, "Idempotency-Key", "k").body)
	heal()
	n.start(2)

	n.eventually(200, "PATCH", markedPath, `{"name":"last"}`)
	for in, line := bufio.NewReader(feed.Body), ""; !strings.Contains(line, `"last"`); lacksMarker(t, "an open feed", line) {
		line, err = in.ReadString('\n')
		succeed(t, err)
	}
	awaitText(t, "the aggregator's new copy", n.shows(remote, ""), `{"role":"admin"}`, "may-be-stale")
	awaitText(t, "a selection", n.shows(remote, "?include=private&fields=attributes.pin"), `{"attributes":{"pin":"`+marker+`"}}`)
	awaitManifest(t, saved, func(m manifest.Manifest) bool { return len(m.Private) == 1 })
	for _, c := range clients {
		checkPrivateClient(t, c)
		n.plant(markedID, marker)
	}
	checkPrivateSink(n.testCluster)

	// The aggregator's snapshot must say what it lacks, and the command must wait for it.
	n.stop(firstAggregator)
	n.eventually(200, "PUT", "/admin/private/pin", "") // already in force
	if got, _ := n.ask("DELETE", "/admin/private/pin", ""); got.status == http.StatusOK {
		t.Errorf("a change succeeded without the aggregator: %s", got.body)
	}
	for range 2 { // listed by the first request, but not in force
		if got, _ := n.ask("PUT", "/admin/private/pin", ""); got.status == http.StatusOK {
			t.Errorf("a key was confirmed without the aggregator: %s", got.body)
		}
	}
	n.relaunch(firstAggregator)
	n.eventually(200, "DELETE", "/admin/private/pin", "")
	awaitText(t, "a public attribute", n.shows(remote, ""), marker, "may-be-stale")
}

func TestMarkingFencesTheAggregatorOfAnotherGateway(t *testing.T) {
	t.Parallel()
	c := startTest(t, 3)
	c.plant(markedID, marker)
	feed := c.must(200, "GET", "/api/user/changes?since=now", "")

	// This faulty aggregator keeps its copy and calls it current.
	outdated := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(api.PartitionHeader, "0/1")
		w.Header().Set(api.IncarnationHeader, feed.header.Get(api.IncarnationHeader))
		fmt.Fprint(w, marker)
	}))
	defer outdated.Close()

	other := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	// The fence must also hold for a gateway whose --node-timeout makes it slow to notice anything.
	c.processes = append(c.processes, c.launch("other", append(dev.Commands(c.plan)[3], "--listen", other,
		"--node-timeout=8s", "--aggregators", outdated.Listener.Addr().String())))
	succeed(t, dev.AwaitGateway(t.Context(), c.processes[4], other))
	awaitText(t, "a read from the aggregator", c.shows(other, ""), marker, "may-be-stale")

	c.mustTandem("private", "add", "pin")
	text, _ := c.shows(other, "")()
	lacksMarker(t, "the other gateway", text)
}

// checkPrivateClient reads the marked user and writes it back, first without and then with its private attributes.
func checkPrivateClient(t *testing.T, c *client.Client) {
	public, err := c.Get(t.Context(), markedID)
	succeed(t, err)
	lacksMarker(t, "Get", string(public.Attributes))
	for user, err := range c.List(t.Context(), client.Query{}) {
		succeed(t, err)
		lacksMarker(t, "List", string(user.Attributes))
	}

	byPin := client.Query{OrderBy: "attributes.pin"}
	wantClass(t, errOf(idsOf(c.List(t.Context(), byPin))), client.ErrInvalid, "order_by")
	succeed(t, errOf(idsOf(c.WithPrivate().List(t.Context(), byPin))))

	for _, writer := range []*client.Client{c, c.WithPrivate()} {
		succeed(t, errOf(writer.Replace(t.Context(), public)))
		whole, err := c.WithPrivate().Get(t.Context(), markedID)
		if err != nil || strings.Contains(string(whole.Attributes), marker) != (writer == c) {
			t.Errorf("after a replace (WithPrivate: %t): got %s and the error %v", writer != c, whole.Attributes, err)
		}
	}
}

func checkPrivateSink(c *testCluster) {
	brokers, err := kfake.NewCluster(kfake.SeedTopics(1, "false", "true"))
	succeed(c.t, err)
	defer brokers.Close()
	flags := kafka.Flags{Brokers: strings.Join(brokers.ListenAddrs(), ",")}

	for _, private := range []bool{false, true} {
		var log, topic strings.Builder
		sink := c.tandemCommand("sink", "--kafka", flags.Brokers, "--topic", fmt.Sprint(private), fmt.Sprint("--private=", private))
		sink.Stderr = &log
		succeed(c.t, sink.Start())
		awaitText(c.t, "the topic", func() (string, error) {
			err := kafka.ReadFrom(c.t.Context(), flags, fmt.Sprint(private), map[int32]int64{0: 0}, func(r *kgo.Record) error { return errOf(topic.Write(r.Value)) })
			return topic.String(), err
		}, markedID)
		_ = sink.Process.Kill()
		_ = sink.Wait()

		lacksMarker(c.t, "the sink's log", log.String())
		if strings.Contains(topic.String(), marker) != private || strings.Contains(log.String(), "(pin)") == private {
			c.t.Errorf("--private=%t: got the records %s and the log %s", private, &topic, &log)
		}
	}
}
