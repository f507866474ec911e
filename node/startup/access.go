package startup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"tandem/internal/proc"
	"tandem/node/store"
)

// errDenied reports a data directory that the process is not allowed to use. Waiting for the disk cannot help.
var errDenied = fmt.Errorf("%w (--data)", store.ErrDataDir)

// checkAccess returns errDenied, with the remedy, if permissions or a read-only mount keep the node from its data. It
// leaves all other errors to the later steps, which would take these two for corruption or for a failing disk.
func checkAccess(dir string) error {
	err := os.MkdirAll(dir, 0o700)
	if err == nil {
		err = store.CheckAccess(dir)
	}

	confined := errors.Is(err, unix.EROFS) && isConfined(dir)
	if confined || errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: %w", errDenied, proc.ExplainDenial(err, "tandem-node", dir))
	}
	return nil
}

// isConfined reports whether path is, or would be, on a read-only mount of a writable file system, such as systemd's
// sandbox makes. A failing disk is the reverse: the kernel stops writes to the file system, not to a mount.
func isConfined(path string) bool {
	// Find the mount of the path, or of its nearest parent that exists.
	var stat unix.Statx_t
	for unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MNT_ID, &stat) != nil && path != filepath.Dir(path) {
		path = filepath.Dir(path)
	}

	// A line starts with the mount's id. Its sixth field has the mount's options, and its last the file system's:
	//
	//	36 25 8:1 /srv /srv ro,relatime shared:1 - ext4 /dev/sda1 rw,errors=remount-ro
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // if in doubt, the node waits for the disk
	for line := range strings.Lines(string(mounts)) {
		fields := strings.Fields(line)
		if len(fields) > 5 && fields[0] == strconv.FormatUint(stat.Mnt_id, 10) {
			mountOptions, fileSystemOptions := fields[5], fields[len(fields)-1]
			return strings.HasPrefix(mountOptions, "ro") && strings.HasPrefix(fileSystemOptions, "rw")
		}
	}
	return false
}
