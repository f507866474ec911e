package fault

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestSyncDelay(t *testing.T) {
	if dir := os.Getenv("STALLED_DIR"); dir != "" {
		writeToStalledDisk(t, dir)
		return
	}

	dir := t.TempDir()
	program := filepath.Join(dir, "syncdelay")
	if out, err := exec.Command("cc", "-Wall", "-Werror", "-o", program, "syncdelay/syncdelay.c").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	stalled := []string{"STALLED_DIR=" + dir, os.Args[0], "-test.run=^TestSyncDelay$", "-test.timeout=5m"}
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{append([]string{"3600s", "env"}, stalled...), 0, "PASS"},
		{append([]string{"--only-syncs", "3600s", "env", "SPARED=pwrite"}, stalled...), 0, "PASS"},
		{[]string{"1.5ms", "sh", "-c", `sync "$0" && echo "synced after $ADDED_SYNC_DELAY"; exit 4`, dir}, 4, "synced after 1.5ms"},
		{[]string{"2", "true"}, 1, "invalid delay"},
		{[]string{"-2ms", "true"}, 1, "invalid delay"},
		{[]string{"2ms"}, 1, "usage"},
		{[]string{"2ms", filepath.Join(dir, "missing")}, 1, "cannot run"},
		{[]string{"2ms", program, "2ms", "true"}, 1, "no other interceptor"},
	} {
		cmd := exec.Command(program, c.args...)
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != c.code || !strings.Contains(string(out), c.want) {
			t.Errorf("%v: got %v and %q, want exit code %d and %q", c.args, err, out, c.code, c.want)
		}
	}
}

// writeToStalledDisk runs with a delay that outlasts the test. No durable write may return, or hold up a plain one.
func writeToStalledDisk(t *testing.T, dir string) {
	open := func(flags int) int {
		fd, err := unix.Open(filepath.Join(dir, "file"), unix.O_CREAT|unix.O_WRONLY|flags, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		return fd
	}
	plain, dsync, sync := open(0), open(unix.O_DSYNC), open(unix.O_SYNC)

	data := [][]byte{{1}}
	writes := map[string]func() (int, error){
		"fsync":     func() (int, error) { return 0, unix.Fsync(plain) },
		"fdatasync": func() (int, error) { return 0, unix.Fdatasync(plain) },
		"pwrite":    func() (int, error) { return unix.Pwrite(dsync, data[0], 0) },
		"pwritev":   func() (int, error) { return unix.Pwritev(sync, data, 0) },
		"pwritev2":  func() (int, error) { return unix.Pwritev2(plain, data, 0, unix.RWF_DSYNC) },
	}
	returned := make(chan string, len(writes))
	for name, write := range writes {
		if spared := os.Getenv("SPARED"); spared != "" && strings.HasPrefix(name, spared) {
			if _, err := write(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			continue
		}
		go func() {
			_, err := write()
			returned <- fmt.Sprintf("%s returned %v", name, err)
		}()
	}

	select {
	case what := <-returned:
		t.Errorf("%s, but should still wait", what)
	case <-time.After(300 * time.Millisecond):
	}
	if _, err := unix.Pwrite(plain, data[0], 0); err != nil {
		t.Errorf("a plain write: %v", err)
	}
}
