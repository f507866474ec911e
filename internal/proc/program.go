package proc

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"
)

// installedPrefix starts the file names of the node, gateway and bench binaries once they are installed. Binaries built
// in a checkout have no prefix.
const installedPrefix = "tandem-"

// EchoWindow is how long after a signal another one counts as the same. Programs such as timeout and sudo send theirs
// to the process and again to its group.
const EchoWindow = 250 * time.Millisecond

// Program returns the name by which this program was invoked.
func Program() string { return filepath.Base(os.Args[0]) }

// OwnDir returns the directory of this program's binary, after following symbolic links.
func OwnDir() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("finding the directory of this program: %w", err)
	}

	return filepath.Dir(self), nil
}

// Binary returns the path in dir of program, which is "node", "gateway" or "bench". If dir has any of the three with
// installedPrefix, the result has the prefix too, so that an unrelated program such as /usr/bin/node is never chosen.
func Binary(dir, program string) string {
	isInstalled := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, installedPrefix+name))
		return err == nil
	}
	if slices.ContainsFunc([]string{"node", "gateway", "bench"}, isInstalled) {
		return filepath.Join(dir, installedPrefix+program)
	}

	return filepath.Join(dir, program)
}

// Typed returns what a user types to run the binary at an absolute path: its name if PATH leads to it, or else its
// path. The path is made relative if the binary is below the working directory.
func Typed(binary string) string {
	name := filepath.Base(binary)
	found, _ := exec.LookPath(name) // errors are ignored here and below, because SameFile is then false
	inPath, _ := os.Stat(found)
	wanted, _ := os.Stat(binary)
	if os.SameFile(inPath, wanted) {
		return name
	}

	here, err := os.Getwd()
	below, isBelow := strings.CutPrefix(binary, here+"/")
	switch {
	case err != nil || !isBelow:
		return binary
	case below == name:
		return "./" + name
	}

	return below
}

// version is that of the first heading in CHANGELOG.md. It ends in -dev until the release.
const version = "v0.12.0-dev"

// The linker sets these variables, as in -X tandem/internal/proc.commit=…. They are empty otherwise.
var (
	commit  string
	rocksDB string // the RocksDB version that the node is linked with
)

// BuildLabels describes this binary as metric labels.
func BuildLabels(program string) map[string]string {
	return map[string]string{
		"program": program,
		"version": version,
		"commit":  commit,
		"go":      runtime.Version(),
		"rocksdb": rocksDB,
	}
}

// Build describes this binary for people: the versions of Tandem and Go and, if known, the commit and RocksDB version.
func Build() string {
	revision := commit
	modified := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			switch {
			case s.Key == "vcs.revision" && revision == "":
				revision = s.Value[:min(len(s.Value), 12)]
			case s.Key == "vcs.modified" && s.Value == "true":
				modified = " modified"
			}
		}
	}

	text := version
	if revision != "" {
		text += " " + revision + modified
	}
	text += " " + runtime.Version()
	if rocksDB != "" {
		text += " RocksDB " + rocksDB
	}
	return text
}

// flushTimeout is how long a process waits for its log to be written before it exits or restarts.
const flushTimeout = 200 * time.Millisecond

// ExitUsage is the exit code for flags that cannot be parsed, and for any invalid setting of a process that has a
// --config file. A supervisor should not restart such a process.
const ExitUsage = 80

// ExitCode returns the exit code for a failure to start. Invalid settings give ExitUsage if there is a --config file,
// and 1 without one, as scripts for earlier releases expect. Any other failure gives 1. So does a settings error that
// comes from a failed system call, such as a port in use, because a restart may then succeed.
func ExitCode(files FileSettings, err error) int {
	var refused syscall.Errno
	if files.Config != "" && errors.Is(err, ErrSettings) && !errors.As(err, &refused) {
		return ExitUsage
	}
	return 1
}

// Exit flushes the log and exits with code.
func Exit(o Output, code int) {
	o.Flush(flushTimeout)
	os.Exit(code)
}

// StopIf prints err and exits with code 1, unless err is nil.
func StopIf(o Output, err error) { StopAs(o, err, 1) }

// StopAs prints err and exits with code, unless err is nil.
func StopAs(o Output, err error, code int) {
	if err == nil {
		return
	}

	fmt.Fprintf(o, "%s: %v\n", o.program, err)
	o.Flush(flushTimeout)
	os.Exit(code)
}

// Stops returns a channel that receives SIGTERM and SIGINT. Call it after TuneRuntime, whose exec would lose a signal
// that has been caught.
func Stops(o Output) <-chan os.Signal {
	signal.Notify(o.stops, syscall.SIGTERM, syscall.SIGINT)
	signal.Notify(o.stopSeen, syscall.SIGTERM, syscall.SIGINT)
	return o.stops
}

// StartAnew restarts the program in place with the same arguments. It returns only if that fails. If Stops has caught a
// signal, it exits instead, because the new program would not know of it.
func StartAnew(o Output) error {
	o.Flush(flushTimeout)

	// Stop catching signals before the check, so that a later one kills the process.
	signal.Stop(o.stops)
	signal.Stop(o.stopSeen)
	if len(o.stopSeen) > 0 {
		slog.Info("stopped instead of restarting")
		o.Flush(flushTimeout)
		os.Exit(0)
	}

	// Ignore SIGHUP, which would otherwise kill the new program until it calls Reloads. A signal stays ignored across
	// exec. No reload is lost, since the new program reads all settings anyway.
	signal.Ignore(syscall.SIGHUP)

	if err := syscall.Exec("/proc/self/exe", os.Args, os.Environ()); err != nil {
		return fmt.Errorf("restarting the process: %w", err)
	}
	return nil
}
