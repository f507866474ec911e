package measure

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tandem/bench/peers/loop"
	"tandem/bench/peers/system"
)

// server takes its time for each write, and refuses reads if it has an error.
type server struct {
	writeTime time.Duration
	readError error
}

func (s server) Create(context.Context, string, []byte) error { return nil }

func (s server) Update(ctx context.Context, _ string, _ []byte) error {
	return system.Sleep(ctx, s.writeTime)
}

func (s server) Read(context.Context, string) ([]byte, error) {
	return loop.AppendJSON(nil, loop.SmallUser(0, 0)), s.readError
}

// electing is a cluster whose first endpoint leads.
type electing []system.Endpoint

func (c electing) Leader(context.Context) (int, error) { return c[0].PID, nil }

func (c electing) Endpoints(context.Context) ([]system.Endpoint, error) { return c, nil }

func startIdleProcess(t *testing.T) int {
	t.Helper()
	cmd := exec.Command("sleep", "600")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return cmd.Process.Pid
}

func awaitState(t *testing.T, pid int, state string) {
	t.Helper()
	err := system.Await(t.Context(), nil, func(context.Context) error {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		if !strings.Contains(string(status), state) {
			return errors.Join(err, fmt.Errorf("the process is not %s", state))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Timeouts and errors both count as late, but the sick server's own endpoint gets no probes.
func TestSickCountsTheProbesOfWellEndpoints(t *testing.T) {
	leader := startIdleProcess(t)
	synctest.Test(t, func(t *testing.T) {
		prompt, broken := server{writeTime: 3 * time.Millisecond}, server{time.Hour, errors.New("refused")}
		c := electing{{Client: broken, PID: leader}, {Client: prompt}, {Client: prompt}, {Client: prompt}, {Client: broken}}

		got, err := Sick(t.Context(), "fake", c, Sicknesses[0])
		want := SickTrial{"fake", "freezes", Service{Late: 25, Median: 3}, Service{Late: 25}}
		if got != want || err != nil {
			t.Errorf("got %#v, %v, want %#v", got, err, want)
		}
	})
}

func TestAnInterruptedSicknessLeavesTheProcessRunning(t *testing.T) {
	pid := startIdleProcess(t)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()

	cured := make(chan error, 1)
	go func() { cured <- afflict(ctx, pid, Sickness{Stopped: time.Hour}, time.Now().Add(time.Hour)) }()
	awaitState(t, pid, "(stopped)")

	interrupt()
	if err := <-cured; err != nil {
		t.Fatal(err)
	}
	awaitState(t, pid, "(sleeping)")
}

func TestSicknessTable(t *testing.T) {
	r := Report{Setup: example().Setup}
	for _, late := range []float64{10, 40, 20} {
		r.SickTrials = append(r.SickTrials, SickTrial{"nats", "starved", Service{late, 90}, Service{0, 1}})
	}

	row := regexp.MustCompile(`starved +nats +20.0 +10.0–40.0 +90.0 +0.0\* +0.0–0.0 +1.0\n`)
	if text := Text(r); !row.MatchString(text) || !strings.Contains(text, timeoutsNote) {
		t.Errorf("got no row %q, or no note on timeouts, in\n%s", row, text)
	}
}
