package measure

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"tandem/bench/peers/loop"
	"tandem/bench/peers/system"
)

// The jobs besides loop.Login. A sample's rate is one divided by the job's time.
const (
	importJob  = "import"
	exportJob  = "export"
	restoreJob = "restore"
	indexJob   = "index build"
)

// Jobs times an import into an empty cluster, an export, an index build and logins, and leaves a backup in dir. With
// load.Restore, it times the restore of that backup instead.
func Jobs(ctx context.Context, c system.Cluster, load Load, dir string) (samples []loop.Sample, err error) {
	type step struct {
		job      string // "" if it is not timed
		commands system.Commands
	}
	tools := c.(system.Operated).Tools()
	steps := []step{{restoreJob, tools.Restore}, {"", tools.Export}}
	input, output := filepath.Join(dir, system.ImportFile), filepath.Join(dir, system.ExportFile)
	if !load.Restore {
		steps = []step{{importJob, tools.Import}, {"", tools.Tidy}, {exportJob, tools.Export}, {"", tools.Backup},
			{indexJob, tools.Index}, {"", tools.CheckIndex}}

		var lines []byte
		for n := range load.Users {
			lines = append(loop.AppendJSON(lines, loop.Account(n)), '\n')
		}
		if err := cmp.Or(os.RemoveAll(dir), os.Mkdir(dir, 0o700), os.WriteFile(input, lines, 0o600)); err != nil {
			return nil, err
		}
	}

	for _, s := range steps {
		if s.job != "" {
			loop.Settle(ctx, c.Servers())
		}
		began := time.Now()
		for _, argv := range s.commands {
			cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
			cmd.Dir, cmd.Env = dir, append(os.Environ(), tools.Env...)
			cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
			if out, err := cmd.CombinedOutput(); err != nil {
				return nil, fmt.Errorf("%v: %w: %s", cmd, err, out)
			}
		}
		if s.job != "" {
			samples = append(samples, loop.Sample{Operation: s.job, Requests: 1, Rate: 1 / time.Since(began).Seconds()})
		}
	}

	// This also checks the import or the restore. The export is removed, so that it cannot pass for the next one.
	want, inputErr := checksum(input)
	got, outputErr := checksum(output)
	if err := cmp.Or(inputErr, outputErr, os.Remove(output)); err != nil || got != want {
		return nil, cmp.Or(err, errors.New("the exported accounts differ from the imported ones"))
	}

	callers, err := c.Callers(ctx, 1)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	if !load.Restore {
		loop.Settle(ctx, c.Servers())
		logins, err := loop.RunLogins(ctx, loop.Round{Callers: callers, Users: load.Users, Duration: load.Duration})
		if err != nil || logins.Failed > 0 {
			return nil, cmp.Or(err, fmt.Errorf("%d logins failed: %s", logins.Failed, logins.Failure))
		}
		samples = append(samples, logins)
	}
	return samples, system.CheckUniqueEmails(ctx, callers[0])
}

// checksum sums up a file's lines, so that their order does not matter. It ignores spaces, because jsonb adds some.
func checksum(file string) (sum uint64, err error) {
	text, err := os.ReadFile(file)
	for line := range bytes.Lines(text) {
		sum += uint64(crc32.ChecksumIEEE(bytes.ReplaceAll(line, []byte(" "), nil)))
	}
	return sum, err
}

func writeJobs(w io.Writer, rows []ThroughputSummary) {
	fmt.Fprintln(w, "\tsystem\tms\tmin–max\tREST's ratio\tmin–max\t")

	for _, t := range rows {
		decimals := 0
		if t.Operation == loop.Login {
			decimals = 3
		}
		fmt.Fprintf(w, "%s\t%s\t%.*f\t%.*f–%.*f\t%s\t\n", t.Operation, t.System.Name, decimals, 1000/t.Rate.Median,
			decimals, 1000/t.Rate.Max, decimals, 1000/t.Rate.Min, ratioCells(t.Ratio))
	}
}
