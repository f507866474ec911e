package measure

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"

	"tandem/bench/peers/system"
)

// ThroughputOf is Throughput by a program of its own, bench/callers/direct, with some more environment variables.
func ThroughputOf(ctx context.Context, program string, env []string, url string, c system.Cluster, load Load) (
	[]Sample, error) {
	args := []string{"--json", "--target", url, "--callers", strconv.Itoa(load.Callers),
		"--users", strconv.Itoa(load.Users), "--duration", load.Duration.String()}
	for _, pid := range c.Servers() {
		args = append(args, "--servers", strconv.Itoa(pid))
	}

	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}

	var samples []Sample
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &samples)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", program, err)
	}
	return samples, nil
}
