package proc

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"syscall"

	"github.com/coreos/go-systemd/v22/daemon"
)

// NotifyStarted lets "systemctl start" return, if systemd runs this process. "systemctl status" shows the trouble, if
// there is any, until the next call.
func NotifyStarted(trouble string) {
	state := daemon.SdNotifyReady + "\nSTATUS=" + strings.ReplaceAll(trouble, "\n", "; ")

	// The socket stays in the environment, so that the process can withdraw its trouble after StartAnew.
	if _, err := daemon.SdNotify(false, state); err != nil {
		slog.Warn("cannot tell systemd that the process has started; check NOTIFY_SOCKET", "error", err)
	}
}

// ExplainDenial adds the remedy to an error which says that the process may not write in dir. unit is the name of its
// systemd unit. Any other error is returned unchanged.
func ExplainDenial(err error, unit, dir string) error {
	switch {
	case errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w; create %s if it is missing, and make it writable: under systemd, run "+
			"`systemctl edit %s` and add ReadWritePaths=%[2]s below [Service]", err, dir, unit)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w; make user %d its owner with chown, and let that user enter the directories above it "+
			"(the unit %s hides /home and /root)", err, os.Geteuid(), unit)
	}

	return err
}
