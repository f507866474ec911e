// Package measure applies the same load and the same faults to any system, and reports the results as tables, as JSON
// and as a chart.
package measure

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"tandem/bench/peers/loop"
	"tandem/bench/peers/system"
)

// Load describes a round.
type Load struct {
	Callers  int
	Users    int // at least Callers
	Duration time.Duration
	Accounts bool
}

// Throughput fills an empty cluster, and measures updates, reads and creates. Creates come last, because a faster
// system creates more users, which would slow down its updates and reads.
func Throughput(ctx context.Context, c system.Cluster, load Load) ([]loop.Sample, error) {
	callers, err := c.Callers(ctx, load.Callers)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}

	round := loop.Round{Users: load.Users, Operations: []string{loop.Update, loop.Read, loop.Create},
		Duration: load.Duration, Servers: c.Servers(), Callers: callers, Accounts: load.Accounts}

	samples, err := loop.Run(ctx, round)
	for i := range samples {
		samples[i].ClientMemory = 0 // this process has also run the other systems' clients
	}
	return samples, err
}

// ThroughputOf is Throughput by a program of its own, bench/callers/direct, with some more environment variables.
func ThroughputOf(ctx context.Context, program string, env []string, url string, c system.Cluster, load Load) (
	[]loop.Sample, error) {
	args := []string{"--json", "--target", url, "--callers", strconv.Itoa(load.Callers),
		"--users", strconv.Itoa(load.Users), "--duration", load.Duration.String()}
	if load.Accounts {
		args = append(args, "--accounts")
	}
	for _, pid := range c.Servers() {
		args = append(args, "--servers", strconv.Itoa(pid))
	}

	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}

	var samples []loop.Sample
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &samples)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", program, err)
	}
	return samples, nil
}
