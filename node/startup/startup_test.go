package startup

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/node/nodetest"
	"tandem/node/store"
)

// If moving a store aside was interrupted, start-up completes the move instead of opening the remaining files.
func TestAStartFinishesSettingAStoreAside(t *testing.T) {
	dir := t.TempDir()
	err := errors.Join(os.Mkdir(filepath.Join(dir, store.UnfinishedAside), 0o700),
		os.WriteFile(filepath.Join(dir, "000004.sst"), nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}

	w := &bus.Wiring{Node: bus.Node{Config: config.Config{Data: dir}, Log: slog.New(slog.DiscardHandler)}}
	names, _, err := loadDataDir(dir, w.Log)
	if err != nil {
		t.Fatal(err)
	}

	stop := make(chan os.Signal, 1)
	stop <- os.Interrupt // prevents the restart
	err = ReplaceUnusableStore(&w.Node, checkUsable(dir, names), stop)
	if !errors.Is(err, ErrStopped) {
		t.Errorf("got the error %v, want ErrStopped", err)
	}

	moved, _ := filepath.Glob(filepath.Join(dir, "*", "000004.sst"))
	if len(moved) != 1 {
		t.Fatalf("got the table file at %v, want it in one subdirectory", moved)
	}
	if aside := filepath.Base(filepath.Dir(moved[0])); aside == store.UnfinishedAside {
		t.Errorf("got the table file in %s, want the directory to have its final name", aside)
	}
}

// A failure that is not a disk error, such as a wrong setting, ends start-up immediately with its cause. Only a disk
// error makes the node wait and retry, and it can be stopped while it waits.
func TestStartupRetriesOnlyDiskErrors(t *testing.T) {
	causes := map[string]error{
		"no error":       nil,
		"wrong setting":  store.ErrDataDir,
		"unusable store": fmt.Errorf("%w: opening: Corruption: no CURRENT", store.ErrUnreadable),
	}
	for name, cause := range causes {
		waited := make(chan error, 1)
		wiring := &bus.Wiring{Node: bus.Node{Config: config.Config{Data: t.TempDir()}}}
		go func() {
			waited <- RetryAfterFailure(wiring, cause, make(chan os.Signal))
		}()
		select {
		case err := <-waited:
			if !errors.Is(err, cause) {
				t.Errorf("%s: got %v, want %v", name, err, cause)
			}
		case <-time.After(time.Minute):
			t.Fatalf("%s: RetryAfterFailure blocks, want it to return immediately", name)
		}
	}
}

// signalOnWrite is a log output that sends a signal whenever a line is logged.
type signalOnWrite chan os.Signal

func (s signalOnWrite) Write(p []byte) (int, error) {
	s <- os.Interrupt
	return len(p), nil
}

// After a signal, start-up finishes the current step and begins no other. The exit code is 0.
func TestSignalInterruptsOpen(t *testing.T) {
	stop := make(chan os.Signal, 1)
	stop <- os.Interrupt
	c := config.Config{Data: filepath.Join(t.TempDir(), "data")}
	wiring := &bus.Wiring{Node: bus.Node{Config: c, Layout: nodetest.Layout, Log: slog.New(slog.DiscardHandler)}}

	_, err := Open(wiring, stop)
	if !errors.Is(err, ErrStopped) {
		t.Errorf("Open: got %v, want ErrStopped", err)
	}
	if code := ExitCode(err); code != 0 {
		t.Errorf("got the exit code %d, want 0", code)
	}
	if _, statErr := os.Stat(c.Data); statErr == nil {
		t.Error("Open has created the data directory, want no step after the signal")
	}

	err = ReplaceUnusableStore(&wiring.Node, err, stop)
	if err = RetryAfterFailure(wiring, err, stop); !errors.Is(err, ErrStopped) {
		t.Errorf("after the failure handlers: got %v, want ErrStopped", err)
	}
}

// A signal that arrives while the WAL is read ends start-up before the start is recorded.
func TestSignalEndsOpenAfterTheCurrentStep(t *testing.T) {
	stop := make(chan os.Signal, 8)
	wiring := bus.NewWiring(bus.Node{
		Config: config.Config{Data: filepath.Join(t.TempDir(), "data"), Shards: nodetest.Layout.Shards, CacheMB: 1},
		Layout: nodetest.Layout,
		Log:    slog.New(slog.NewTextHandler(signalOnWrite(stop), nil)), // the first line is "read the WAL"
	})

	if _, err := Open(wiring, stop); !errors.Is(err, ErrStopped) {
		t.Fatalf("got %v, want ErrStopped", err)
	}
	defer store.Close(wiring.DB)

	if wiring.Member == 0 {
		t.Error("got no member id, want the store to be claimed before the signal")
	}
	if wiring.Start.Number != 0 {
		t.Errorf("got the start number %d, want none", wiring.Start.Number)
	}
}

// If the data directory is a dangling symbolic link, the error names the link and its target.
func TestDataDirectoryIsADanglingLink(t *testing.T) {
	link := filepath.Join(t.TempDir(), "data")
	if err := os.Symlink("/nowhere", link); err != nil {
		t.Fatal(err)
	}
	err := prepareDataDir(link, nil)
	if err == nil || !strings.Contains(err.Error(), link+" is a symbolic link to /nowhere") {
		t.Errorf("got %v, want an error that names the link and its target", err)
	}
}

func TestANewDataDirectoryIsClosedAndAnOpenOneReported(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	for _, mode := range []os.FileMode{0o700, 0o750, 0o755} {
		_ = os.Chmod(dir, mode) // the first time, there is no directory yet
		var log strings.Builder
		if err := prepareDataDir(dir, slog.New(slog.NewTextHandler(&log, nil))); err != nil {
			t.Fatal(err)
		}

		info, err := os.Stat(dir)
		if err != nil {
			t.Fatal(err)
		}
		if got := info.Mode().Perm(); got != mode {
			t.Errorf("got the mode %v, want %v", got, mode)
		}
		openToOthers := mode == 0o755
		if warned := strings.Contains(log.String(), "chmod"); warned != openToOthers {
			t.Errorf("mode %v: got a warning = %v, want %v; the log is %q", mode, warned, openToOthers, &log)
		}
	}
}
