package certtool

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"tandem/internal/proc"
)

// newFile is a file to create.
type newFile struct {
	path  string
	text  []byte
	mode  fs.FileMode
	owner *fileOwner // nil for the user who runs the command
}

type fileOwner struct{ uid, gid int }

// parseOwner parses the value of --owner, and returns nil if it is empty.
func parseOwner(text string) (*fileOwner, error) {
	if text == "" {
		return nil, nil
	}

	userID, groupID, _ := strings.Cut(text, ":")
	if found, err := user.Lookup(userID); err == nil {
		userID = found.Uid
	}
	if found, err := user.LookupGroup(groupID); err == nil {
		groupID = found.Gid
	}

	uid, uidErr := strconv.Atoi(userID)
	gid, gidErr := strconv.Atoi(groupID)
	if uidErr != nil || gidErr != nil {
		return nil, fmt.Errorf("%w: --owner: expected USER:GROUP, as numbers or as names that this machine knows, "+
			"found %q", errCerts, text)
	}
	return &fileOwner{uid, gid}, nil
}

// writeNew creates all the files or none, and fails if any exists. It cannot rename a finished directory into place,
// because in compose each certificate's directory is a volume.
func writeNew(files []newFile) (err error) {
	var created []string
	defer func() {
		if err != nil {
			for _, path := range slices.Backward(created) {
				_ = os.Remove(path) // the first error is the one to report
			}
		}
	}()

	for _, f := range files {
		created = append(created, missingDirs(filepath.Dir(f.path))...)
		if err := os.MkdirAll(filepath.Dir(f.path), 0o755); err != nil {
			return err
		}

		file, err := os.OpenFile(f.path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, f.mode)
		if errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("%w: %s already exists; %s certs renew replaces certificates, and adds --hosts", errCerts,
				f.path, proc.Program())
		}
		if err != nil {
			return err
		}
		created = append(created, f.path)

		_, err = file.Write(f.text)
		if err == nil && f.owner != nil {
			err = file.Chown(f.owner.uid, f.owner.gid)
		}
		if err = errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	return nil
}

// missingDirs returns the directories that os.MkdirAll would create, outermost first.
func missingDirs(dir string) (missing []string) {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
			missing = slices.Insert(missing, 0, dir)
		}
	}
	return missing
}

// replaceFile replaces a file atomically, keeping its mode and owner.
func replaceFile(path string, text []byte) error {
	old, err := os.ReadFile(path)
	if err != nil || bytes.Equal(old, text) {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}

	next := path + ".new"
	if err = os.WriteFile(next, text, 0o600); err != nil {
		return err
	}
	if err = os.Chmod(next, info.Mode().Perm()); err != nil {
		return err
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); ok {
		if err = os.Chown(next, int(owner.Uid), int(owner.Gid)); err != nil {
			return err
		}
	}

	return os.Rename(next, path)
}
