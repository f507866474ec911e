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
	names, _, err := readDataDir(dir, w.Log)
	if err != nil {
		t.Fatal(err)
	}

	stop := make(chan os.Signal, 1)
	stop <- os.Interrupt // prevents the restart
	err = ReplaceUnusableStore(&w.Node, checkUsable(dir, names), stop)

	moved, _ := filepath.Glob(filepath.Join(dir, "*", "000004.sst"))
	if !errors.Is(err, ErrStopped) || len(moved) != 1 || filepath.Base(filepath.Dir(moved[0])) == store.UnfinishedAside {
		t.Errorf("the rest of the store was not set aside: %v, %v", moved, err)
	}
}

// A failure that is not a disk error, such as a wrong setting, ends start-up immediately with its cause. Only a disk
// error makes the node wait and retry, and it can be stopped while it waits.
func TestStartupRetriesOnlyDiskErrors(t *testing.T) {
	waited, stop := make(chan error, 1), make(chan os.Signal)
	for _, cause := range []error{nil, store.ErrDataDir, fmt.Errorf("%w: opening: Corruption: no CURRENT",
		store.ErrUnreadable)} {
		wiring := &bus.Wiring{Node: bus.Node{Config: config.Config{Data: t.TempDir()}}}
		go func() {
			waited <- RetryAfterFailure(wiring, cause, stop)
		}()
		select {
		case err := <-waited:
			if !errors.Is(err, cause) {
				t.Errorf("got %v, want %v", err, cause)
			}
		case <-time.After(time.Minute):
			t.Fatalf("%v: RetryAfterFailure blocks, want it to return immediately", cause)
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
	// Listening without TLS makes LoadCerts log a warning, which sends the signal.
	c := config.Config{Data: filepath.Join(t.TempDir(), "data"), Listen: ":7400"}
	log := slog.New(slog.NewTextHandler(signalOnWrite(stop), nil))
	wiring := &bus.Wiring{Node: bus.Node{Config: c, Layout: nodetest.Layout, Log: log}}

	if err := LoadCerts(&wiring.Node); err != nil {
		t.Fatal(err)
	}
	_, err := Open(wiring, stop)
	_, statErr := os.Stat(c.Data)
	if wiring.InsecureReason == "" || statErr == nil || !errors.Is(err, ErrStopped) || ExitCode(err) != 0 {
		t.Errorf("Open: got %v, exit code %d, data directory %v; want ErrStopped, 0 and no directory", err, ExitCode(err), statErr)
	}

	err = ReplaceUnusableStore(&wiring.Node, err, stop)
	if err = RetryAfterFailure(wiring, err, stop); !errors.Is(err, ErrStopped) {
		t.Errorf("after the failure handlers: got %v, want ErrStopped", err)
	}
}

// If the data directory is a dangling symbolic link, the error names the link and its target.
func TestDataDirectoryIsADanglingLink(t *testing.T) {
	link := filepath.Join(t.TempDir(), "data")
	if err := os.Symlink("/nowhere", link); err != nil {
		t.Fatal(err)
	}
	_, _, err := readDataDir(link, nil)
	if err == nil || !strings.Contains(err.Error(), link+" is a symbolic link to /nowhere") {
		t.Errorf("got %v, want an error that names the link and its target", err)
	}
}

func TestANewDataDirectoryIsClosedAndAnOpenOneReported(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	for _, mode := range []os.FileMode{0o700, 0o750, 0o755} {
		_ = os.Chmod(dir, mode) // the first time, there is no directory yet
		var log strings.Builder
		if _, _, err := readDataDir(dir, slog.New(slog.NewTextHandler(&log, nil))); err != nil {
			t.Fatal(err)
		}

		info, err := os.Stat(dir)
		if err != nil || info.Mode().Perm() != mode || strings.Contains(log.String(), "chmod") != (mode == 0o755) {
			t.Errorf("mode %v: got %v, %v, and the log %q", mode, info, err, &log)
		}
	}
}
