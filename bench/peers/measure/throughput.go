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
	"strings"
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
	SignUps  bool // measure only creates, on a cluster with unique emails
	Counter  bool // measure only increments of one account
	Jobs     bool // measure only the jobs
	Restore  bool // of the jobs, measure the restore, which needs a cluster of its own

	ReadDuration time.Duration // 0 for Duration
	UpdatesOnly  bool
	Dir          string // has the cluster's files
}

// SignUp is the report's name for a create with a unique email.
const SignUp = "sign-up"

// prepare returns the operations to measure, after checking that the cluster suits them. Creates come last, because a
// faster system creates more users, which would slow down its updates and reads.
func prepare(ctx context.Context, c system.Cluster, load Load) ([]string, error) {
	if load.UpdatesOnly {
		return []string{loop.Update}, nil
	}
	if !load.SignUps {
		return []string{loop.Update, loop.Read, loop.Create}, nil
	}

	callers, err := c.Callers(ctx, 1)
	if err == nil {
		err = system.CheckUniqueEmails(ctx, callers[0])
	}
	if err != nil {
		return nil, fmt.Errorf("check that emails are unique: %w", err)
	}
	return []string{loop.Create}, nil
}

// Throughput fills an empty cluster, and measures the load's operations.
func Throughput(ctx context.Context, c system.Cluster, load Load) ([]loop.Sample, error) {
	operations, err := prepare(ctx, c, load)
	if err != nil {
		return nil, err
	}

	callers, err := c.Callers(ctx, load.Callers)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}

	round := loop.Round{Users: load.Users, Operations: operations, Duration: load.Duration,
		ReadDuration: load.ReadDuration, Servers: c.Servers(), Dir: load.Dir, Callers: callers, Accounts: load.Accounts}
	run := loop.Run
	if load.Counter {
		run = loop.RunCounter
	}

	samples, err := run(ctx, round)
	for i := range samples {
		samples[i].ClientMemory = 0 // this process has also run the other systems' clients
	}
	return samples, err
}

// ThroughputOf is Throughput by a program of its own, bench/callers/direct, with some more environment variables.
func ThroughputOf(ctx context.Context, program string, env []string, url string, c system.Cluster, load Load) (
	[]loop.Sample, error) {
	operations, err := prepare(ctx, c, load)
	if err != nil {
		return nil, err
	}

	args := []string{"--json", "--target", url, "--callers", strconv.Itoa(load.Callers),
		"--users", strconv.Itoa(load.Users), "--duration", load.Duration.String(),
		"--read-duration", load.ReadDuration.String(), "--operations", strings.Join(operations, ",")}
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
