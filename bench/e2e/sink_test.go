package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"tandem/internal/kafka"
	"tandem/wire/api"
)

// The topic has a copy of the users and then every write, also those made while the sink was dead.
func TestSinkIsKilledAndResumes(t *testing.T) {
	t.Parallel()
	plan := planTest(t, 3)
	plan.Flags = []string{"--event-retention", "1h"}
	c := startPlan(t, plan)

	brokers, err := kfake.NewCluster(kfake.SeedTopics(1, "Events"))
	succeed(t, err)
	t.Cleanup(brokers.Close)
	flags := kafka.Flags{Brokers: strings.Join(brokers.ListenAddrs(), ",")}

	start := func() *exec.Cmd {
		sink := exec.CommandContext(t.Context(), filepath.Join(binaries, "tandem"), "sink", "--gateway",
			"http://"+c.plan.HTTP, "--kafka", flags.Brokers)
		sink.Stderr = t.Output()
		succeed(t, sink.Start())
		t.Cleanup(func() { _ = sink.Wait() })
		return sink
	}

	// awaitUsers waits until replaying the topic's records results in want users.
	awaitUsers := func(want int) {
		for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
			users := map[string]bool{}
			err := kafka.ReadFrom(t.Context(), flags, "Events", map[int32]int64{0: 0}, func(r *kgo.Record) error {
				line, err := api.DecodeFeedLine(r.Value)
				users[string(r.Key)] = true
				if line.Op == api.OpDelete {
					delete(users, string(r.Key))
				}
				return err
			})
			if err == nil && len(users) == want {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("the topic has %d users (error: %v), want %d", len(users), err, want)
			}
		}
	}

	c.createNamed("before", "n", 50)
	sink := start()
	awaitUsers(50)
	_ = sink.Process.Kill()
	_ = sink.Wait()

	c.must(204, "DELETE", "/api/user/"+named("before", "n", 1)[0].ID, "")
	c.createNamed("while", "n", 30)
	resumed := brokers.PartitionInfo("Events", 0).HighWatermark
	sink = start()
	awaitUsers(79)

	// Each stop saves the position, so no start repeats an event. Counting records would not show that: the sink may
	// still be repeating the end of the copy, whose position the kill kept it from saving.
	for i, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		_ = sink.Process.Signal(signal)
		if err := sink.Wait(); err != nil {
			t.Errorf("after the signal %q: %v, want exit code 0", signal, err)
		}

		sink = start()
		c.createNamed(signal.String(), "n", 1)
		awaitUsers(80 + i)
	}
	published := map[string]bool{}
	succeed(t, kafka.ReadFrom(t.Context(), flags, "Events", map[int32]int64{0: 0}, func(r *kgo.Record) error {
		if published[string(r.Value)] {
			t.Errorf("the record at offset %d is a repeat: %s", r.Offset, r.Value)
		}
		published[string(r.Value)] = r.Offset >= resumed // only what preceded the kill may be repeated, once
		return nil
	}))

	succeed(t, brokers.DeleteTopic("Events"))
	_ = sink.Wait()
	if sink.ProcessState.ExitCode() != 4 {
		t.Errorf("after the topic was deleted: %v, want exit code 4", sink.ProcessState)
	}
}
