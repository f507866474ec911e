package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/internal/host"
)

// A noisy neighbour works in bursts, as a build does. Timeouts that adapt to a steady load would be an easier test.
const (
	spinnersPerCPU = 12
	spinFor        = 2500 * time.Millisecond
	spinPause      = 1500 * time.Millisecond

	noiseMiB   = 200
	noisePause = time.Second
)

// spinner is a script that uses a CPU once its input has ended. The limit on its CPU time ends it even while bench is
// suspended.
const spinner = "ulimit -t 5; read -r _; while :; do :; done"

// MakeNoise competes for all CPUs, and for the disk that holds dir, until ctx ends. It leaves no process or file
// behind, even if bench is killed.
func MakeNoise(ctx context.Context, dir string) error {
	noise, ctx := errgroup.WithContext(ctx)
	noise.Go(func() error {
		err := spin(ctx)
		for err == nil && host.Sleep(ctx, spinPause) {
			err = spin(ctx)
		}
		return err
	})
	noise.Go(func() error {
		err := writeSynced(dir)
		for err == nil && host.Sleep(ctx, noisePause) {
			err = writeSynced(dir)
		}
		return err
	})

	if err := noise.Wait(); err != nil {
		return fmt.Errorf("%w: act as a noisy neighbour: %w", ErrOwn, err)
	}
	return nil
}

// spin keeps all CPUs busy for spinFor, or until ctx ends.
func spin(ctx context.Context) error {
	runtime.LockOSThread() // Pdeathsig follows the thread that started a process
	defer runtime.UnlockOSThread()

	// The spinners begin together, or the first would delay the start of the others.
	input, begin, err := os.Pipe()
	if err != nil {
		return err
	}
	defer input.Close()

	var spinners []*exec.Cmd
	for err == nil && len(spinners) < spinnersPerCPU*runtime.NumCPU() {
		cmd := exec.Command("sh", "-c", spinner)
		cmd.Stdin = input
		// Linux may share the CPUs equally among sessions, and each node has its own.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
		if err = cmd.Start(); err == nil {
			spinners = append(spinners, cmd)
		}
	}
	if err = errors.Join(err, begin.Close()); err == nil {
		host.Sleep(ctx, spinFor)
	}

	for _, cmd := range spinners {
		_ = cmd.Process.Kill()
	}
	for _, cmd := range spinners {
		_ = cmd.Wait() // it only reports the kill
	}
	return err
}

// writeSynced writes and syncs noiseMiB MiB in a file that has no name.
func writeSynced(dir string) error {
	file, err := os.CreateTemp(dir, "noise-")
	if err != nil {
		return err
	}
	defer file.Close()
	if err = os.Remove(file.Name()); err != nil {
		return err
	}

	block := make([]byte, 1<<20)
	for range noiseMiB {
		if _, err = file.Write(block); err != nil {
			return err
		}
	}

	return file.Sync()
}
