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
	"tandem/node/store"
)

// A start does not open the rest of a store whose move was interrupted: it completes the move.
func TestAStartFinishesSettingAStoreAside(t *testing.T) {
	dir := t.TempDir()
	err := errors.Join(os.Mkdir(filepath.Join(dir, store.UnfinishedAside), 0o700),
		os.WriteFile(filepath.Join(dir, "000004.sst"), nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}

	w := &bus.Wiring{Node: bus.Node{Config: config.Config{Data: dir}, Log: slog.New(slog.DiscardHandler)}}
	s := setStoreAside(refuseVoid(readFolder(State{Wiring: w})))
	if _, err = os.Stat(filepath.Join(s.aside, "000004.sst")); err != nil {
		t.Errorf("the rest of the store was not set aside: %v, %v", err, s.Err)
	}
}

// A wrong setting ends a start with its reason; what the disk does not do lets it wait, and it can be stopped
// meanwhile.
func TestAStartThatIsNotTheDisksEndsAtOnce(t *testing.T) {
	waited, stop := make(chan error, 1), make(chan os.Signal)
	for _, cause := range []error{nil, store.ErrFolder, fmt.Errorf("%w: opening: Corruption: no CURRENT",
		store.ErrUnreadable)} {
		wiring := &bus.Wiring{Node: bus.Node{Config: config.Config{Data: t.TempDir()}}}
		go func() {
			waited <- runFailureStages(State{Wiring: wiring, stop: stop, Err: cause}, failureStages[:]).Err
		}()
		select {
		case err := <-waited:
			if !errors.Is(err, cause) {
				t.Errorf("%v, not %v", err, cause)
			}
		case <-time.After(time.Minute):
			t.Fatalf("%v: it waits", cause)
		}
	}
}

// A start that is told to stop does the stage that it is in, and none after that; that it ends is no failure.
func TestAStartIsToldToStop(t *testing.T) {
	stop, done := make(chan os.Signal, 1), 0
	count := func(s State) State {
		if done++; done == 2 {
			stop <- os.Interrupt
		}
		return s
	}
	s := runStages(State{stop: stop}, []func(State) State{count, count, count})
	if done != 2 || !errors.Is(s.Err, ErrStopped) || ExitCode(s.Err) != 0 {
		t.Errorf("%d stages, %v, exit code %d", done, s.Err, ExitCode(s.Err))
	}
	s = runFailureStages(s, append(unusableStages[:], failureStages[:]...))
	if !errors.Is(s.Err, ErrStopped) {
		t.Errorf("in the end %v", s.Err)
	}
}

// A data folder that is a link to nothing is named with what it links to.
func TestADataFolderThatIsALinkToNothing(t *testing.T) {
	link := filepath.Join(t.TempDir(), "data")
	if err := os.Symlink("/nowhere", link); err != nil {
		t.Fatal(err)
	}
	s := readFolder(State{Wiring: &bus.Wiring{Node: bus.Node{Config: config.Config{Data: link}}}})
	if s.Err == nil || !strings.Contains(s.Err.Error(), link+" is a symbolic link to /nowhere") {
		t.Error(s.Err)
	}
}
