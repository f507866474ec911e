package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"tandem/cli/backup/manifest"
)

const (
	resticHost = "tandem"   // the same everywhere, so that a rescue needs no name from the lost site
	clusterTag = "cluster:" // followed by the incarnation
)

// snapshot is an entry of "restic snapshots --json".
type snapshot struct {
	ID, Hostname string
	Time         time.Time
	Paths, Tags  []string
}

func hasClusterTag(s snapshot) bool {
	return slices.ContainsFunc(s.Tags, func(tag string) bool { return strings.HasPrefix(tag, clusterTag) })
}

// restic runs a command of restic, and returns its output.
func restic(ctx context.Context, log io.Writer, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "restic", append(args, "--quiet")...)
	// RESTIC_HOST would hide snapshots. None of restic's other variables selects any.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "RESTIC_HOST=") })
	cmd.Stderr = log
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // lets it remove its lock

	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("restic %s: %w", args[0], cmp.Or(context.Cause(ctx), err))
	}

	return out, nil
}

// checkLocalRepository fails if the repository is a directory that cannot be written. restic would retry for minutes,
// and does not know the remedy.
func checkLocalRepository() error {
	repository := os.Getenv("RESTIC_REPOSITORY")
	if text, err := os.ReadFile(os.Getenv("RESTIC_REPOSITORY_FILE")); err == nil { // restic reports an unreadable one
		repository = strings.TrimSpace(string(text))
	}
	dir := strings.TrimPrefix(repository, "local:")
	if !path.IsAbs(dir) {
		return nil
	}

	if err := unix.Access(path.Join(dir, "data"), unix.W_OK); err != nil {
		return fmt.Errorf("cannot write to the repository %s: %w. It must be initialized (restic init) and belong to "+
			"this user. Under systemd, one outside /mnt, /srv and /media also needs a drop-in: run \"systemctl edit "+
			"tandem-offsite\", and under [Service] add ReadWritePaths=%[1]s and, for /home, ProtectHome=no", dir, err)
	}

	return nil
}

// listCopies returns the repository's copies of backups, oldest first.
func listCopies(ctx context.Context, log io.Writer) ([]snapshot, error) {
	// "restic snapshots" can succeed although it has failed to list or read snapshots, so "restic list" checks it.
	ids, err := restic(ctx, log, "list", "snapshots", "--no-lock")
	if err != nil {
		return nil, err
	}
	text, err := restic(ctx, log, "snapshots", "--json", "--no-lock")
	if err != nil {
		return nil, err
	}

	var all []snapshot
	if err = json.Unmarshal(text, &all); err != nil {
		return nil, fmt.Errorf("restic snapshots: %w", err)
	}
	for id := range strings.FieldsSeq(string(ids)) {
		if !slices.ContainsFunc(all, func(s snapshot) bool { return s.ID == id }) {
			return nil, fmt.Errorf("restic cannot read the snapshot %.8s; if that lasts, run \"restic check\"", id)
		}
	}
	slices.SortFunc(all, func(a, b snapshot) int { return a.Time.Compare(b.Time) })

	return slices.DeleteFunc(all, func(s snapshot) bool { return s.Hostname != resticHost || len(s.Paths) == 0 }), nil
}

// manifestOf returns the manifest in a copy.
func manifestOf(ctx context.Context, log io.Writer, s snapshot) (m manifest.Manifest, _ error) {
	text, err := restic(ctx, log, "dump", "--no-lock", s.ID, path.Join(s.Paths[0], manifest.Name))
	if err == nil {
		m, err = manifest.Decode(text)
	}
	if err != nil {
		return m, fmt.Errorf("cannot tell which cluster the snapshot %.8s belongs to: %w; if that lasts, run "+
			"\"restic check\", or use a new RESTIC_REPOSITORY", s.ID, err)
	}

	return m, nil
}
