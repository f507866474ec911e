package command

import (
	"errors"
	"fmt"

	"tandem/cli/backup/manifest"
	"tandem/internal/proc"
)

// Exit codes that several commands share.
const (
	Failed      = 1 // a failure that has no code of its own
	Incomplete  = 2
	Unreachable = 3
	Corrupt     = 4 // a file of a backup is corrupt or missing
	Differs     = 5 // the cluster differs from a backup
)

// ExitError ends a command with an exit code. Any other error means Failed.
type ExitError struct {
	Code  int
	cause error
}

func (e ExitError) Error() string { return fmt.Sprintf("exit code %d: %v", e.Code, e.cause) }

// Exit returns an ExitError. The cause may be nil, if there is nothing to print.
func Exit(code int, cause error) error { return ExitError{code, cause} }

// UnusableBackup wraps an error from reading a backup with its exit code.
func UnusableBackup(err error) error {
	if errors.Is(err, manifest.ErrCorrupt) {
		return Exit(Corrupt, err)
	}

	return err
}

// ReportExit prints why a command has failed, if it has, and returns its exit code.
func ReportExit(std Streams, err error) int {
	exit, hasCode := errors.AsType[ExitError](err)
	if err != nil && !hasCode {
		exit = ExitError{Failed, err}
	}
	if exit.cause != nil {
		fmt.Fprintf(std.Log, "%s: %v\n", proc.Program(), PrintableLines(exit.cause.Error()))
	}

	if std.Out.Failed() && !errors.Is(exit.cause, ErrOutput) {
		fmt.Fprintf(std.Log, "%s: %v\n", proc.Program(), *std.Out.failure)
		return max(exit.Code, Failed)
	}

	return exit.Code
}
