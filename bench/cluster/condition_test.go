package cluster

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"tandem/cli/dev"
)

func TestThrottleTakesTurnsAndEndsReleased(t *testing.T) {
	for inTurn, want := range map[bool]string{
		false: "-a -b +a +b -a -b +a +b -a -b +a +b",
		true:  "-a -b +a -a +b -b +a -a +a +b",
	} {
		ctx, stop := context.WithCancel(t.Context())
		var steps []string
		do := func(s Step) error {
			steps = append(steps, map[string]string{faultHold: "-", faultRelease: "+"}[s.Kind]+s.Node)
			if len(steps) == 7 {
				stop()
			}
			return nil
		}

		throttle(ctx, do, []string{"a", "b"}, Condition{Run: time.Millisecond, Period: 4 * time.Millisecond, InTurn: inTurn})
		if got := strings.Join(steps, " "); got != want {
			t.Errorf("in turn %v: got %s, want %s", inTurn, got, want)
		}
	}
}

func TestAConditionAndAPauseDoNotUndoEachOther(t *testing.T) {
	child, err := dev.Launch(t.TempDir(), "db-0", []string{"sleep", "600"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = child.Cmd.Process.Kill() }()
	orders := make(chan order)
	defer close(orders)
	plan := dev.Plan{Nodes: 1, Names: []string{"db-0"}, Addrs: []string{"unused"}}
	go operate(plan, []dev.Process{child}, nil, orders)

	for _, c := range []struct {
		kind    string
		stopped bool
	}{
		{faultHold, true}, {FaultPause, true}, {faultRelease, true}, {FaultResume, false},
		{FaultPause, true}, {faultHold, true}, {FaultResume, true}, {faultRelease, false},
	} {
		o := order{Step{Kind: c.kind, Node: "db-0"}, make(chan error, 1)}
		orders <- o
		if err := <-o.done; err != nil {
			t.Fatal(err)
		}

		// SIGCONT takes effect at once, but SIGSTOP only when the process is next scheduled.
		for deadline := time.Now().Add(testTimeout); ; time.Sleep(time.Millisecond) {
			stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", child.Cmd.Process.Pid))
			if strings.Contains(string(stat), ") T ") == c.stopped {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("after %s: got %s, want stopped to be %v", c.kind, stat, c.stopped)
			}
		}
	}
}

func TestASlowLinkDelaysBytesInOrder(t *testing.T) {
	l := echoLink(t)
	conn, err := net.Dial("tcp", l.listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	const word, delay = "abcdefgh", 20 * time.Millisecond
	setGates(l, gates{forward: true, backward: true, delay: Span{delay, 2 * delay}})
	began := time.Now()
	for _, letter := range []byte(word) {
		_, _ = conn.Write([]byte{letter}) // the read below fails too
		time.Sleep(time.Millisecond)
	}

	got := make([]byte, len(word))
	_ = conn.SetReadDeadline(time.Now().Add(testTimeout))
	if _, err = io.ReadFull(conn, got); string(got) != strings.ToUpper(word) {
		t.Errorf("got %q and the error %v, want all letters in order", got, err)
	}
	if took := time.Since(began); took < 2*delay {
		t.Errorf("got a round trip of %v, want at least %v", took, 2*delay)
	}
}
