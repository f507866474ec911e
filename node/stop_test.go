package main

import (
	"log/slog"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/lease"
)

func TestOnlyASecondRequestEndsTheHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stop, abort := make(chan os.Signal, 1), make(chan struct{})
		go abortOnSecondSignal(slog.New(slog.DiscardHandler), stop, false, abort)

		// The first signal arrives during a restart. It is followed by its duplicate, and then by the operator's second.
		for i, pause := range []time.Duration{time.Second, time.Millisecond, time.Second} {
			time.Sleep(pause)
			stop <- syscall.SIGTERM
			synctest.Wait()
			if got := host.IsClosed(abort); got != (i == 2) {
				t.Fatalf("after signal %d: aborted = %v", i+1, got)
			}
		}
	})
}

// logLines receives the lines of a log, as long as it has room.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	bus.Offer(l, string(line))
	return len(line), nil
}

// As at a new address, the peer keeps the connections that it has dialled.
func TestStopWaitsForAPeerThatItCannotDial(t *testing.T) {
	checkStopWaits(t, "waiting to hand shards over", func(_ *bus.Wiring, l net.Listener) { l.Close() })
}

func TestStopWaitsForAPeerThatOpensItsStore(t *testing.T) {
	checkStopWaits(t, "db-1: "+string(lease.PeerStarting), func(peer *bus.Wiring, _ net.Listener) {
		unopened := *peer
		unopened.Opening, unopened.Started, unopened.Opened = true, false, nil
		peer.Current.Store(&unopened)
	})
}

// checkStopWaits stops db-0 after obstruct has kept it from reconnecting to db-1.
func checkStopWaits(t *testing.T, logs string, obstruct func(*bus.Wiring, net.Listener)) {
	configs, listeners := configsOf(t)
	configs[0].HandoverTimeout = time.Hour
	wirings := startConfigured(t, configs, listeners)
	node := *wirings[0]
	lines := make(logLines, 16)
	node.Log = slog.New(slog.NewTextHandler(lines, nil))

	obstruct(wirings[1], listeners[1])
	eventually(t, "db-0 has lost its connection to db-1", func() bool {
		for _, info := range bus.InspectReplicas(&node.Replicas) {
			if shard.PeerIn(info.State.View, 0) == 1 && info.State.Stream.Number != 0 {
				bus.BreakLink(node.Links[1].Load(), info.State.Stream.Number)
				return false
			}
		}
		return true
	})

	stop := make(chan os.Signal)
	go awaitShutdown(&node, stop)
	expect := func(text string) {
		t.Helper()
		for line, timeout := "", time.After(time.Minute); !strings.Contains(line, text); {
			// The wait is logged repeatedly, and at first the node may not know the reason.
			if line != "" && !strings.Contains(line, "waiting to hand shards over") {
				t.Fatalf("got the log line %q, want %q", line, text)
			}
			select {
			case line = <-lines:
			case <-timeout:
				t.Fatalf("the last log line is %q, want %q", line, text)
			}
		}
	}

	stop <- syscall.SIGTERM
	expect("stopping")
	expect(logs)
	stop <- syscall.SIGTERM
	expect("stopping without waiting")
	expect("complete") // or incomplete: db-1 is in sync, and takes over soon after the goodbye
}
