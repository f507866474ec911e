package cli

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
)

// partSuffix ends the name of an export until it is whole: one that fails must not destroy the previous one.
const partSuffix = ".part"

// checkpoint is how far an export has come. The zero value is its beginning.
type checkpoint struct {
	users  int
	bytes  int64
	crc    uint32 // of these bytes
	cursor string // of the next page
}

// checkpointFormat is a checkpoint as --after has it.
const checkpointFormat = "%d:%d:%x:%s"

func parseCheckpoint(text string) (c checkpoint, err error) {
	if text == "" {
		return c, nil
	}
	if _, err = fmt.Sscanf(text, checkpointFormat, &c.users, &c.bytes, &c.crc, &c.cursor); err != nil {
		return c, fmt.Errorf("--after %q: expected what an export that ended early has said", text)
	}
	return c, nil
}

// descriptorPath matches the names of files that are open already, by a redirection of the shell.
var descriptorPath = regexp.MustCompile(`^/(dev/std(out|err)|(dev|proc/\w+)/fd/\d+)$`)

// openExport opens what an export to a path writes to: a part beside that file, with its owner and permissions. A pipe,
// a device or a descriptor is written directly.
func openExport(path string, at checkpoint) (*os.File, error) {
	old, missing := os.Stat(path)
	if missing == nil && (!old.Mode().IsRegular() || descriptorPath.MatchString(path)) {
		return os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	}
	if _, err := os.Lstat(path); err == nil {
		if path, err = filepath.EvalSymlinks(path); err != nil {
			return nil, fmt.Errorf("expected a link that leads to a file: %w", err)
		}
	}
	if path += partSuffix; at.cursor != "" {
		return reopenPart(path, at)
	}
	_ = os.Remove(path) // where it stays, opening it fails
	if missing != nil {
		return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if owner := old.Sys().(*syscall.Stat_t); err == nil && file.Chown(-1, int(owner.Gid)) == nil {
		_ = file.Chmod(old.Mode())         // where either fails, it is for this user alone
		_ = file.Chown(int(owner.Uid), -1) // only root may
	}
	return file, err
}

// reopenPart cuts a part back to a checkpoint. Error: it does not begin with what was written until then.
func reopenPart(path string, at checkpoint) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	sum := crc32.NewIEEE()
	if _, err = io.CopyN(sum, file, at.bytes); err == io.EOF || err == nil && sum.Sum32() != at.crc {
		err = fmt.Errorf("--after: %s is not what that export has written; begin anew without --after", path)
	}
	if err == nil {
		err = file.Truncate(at.bytes)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// publishExport puts a whole part in the place of its file. Error: of the file system, or another export has begun.
func publishExport(part *os.File) error {
	if err := part.Sync(); err != nil {
		return err
	}
	written, err := part.Stat()
	named, missing := os.Stat(part.Name())
	if err != nil || missing != nil || !os.SameFile(written, named) {
		return fmt.Errorf("%s was replaced or removed meanwhile", part.Name())
	}
	return os.Rename(part.Name(), strings.TrimSuffix(part.Name(), partSuffix))
}

// mayBlock tells whether a write may wait for ever, as one to a pipe does for its reader.
func mayBlock(out io.Writer) bool {
	file, isFile := out.(*os.File)
	if !isFile {
		return false
	}
	info, err := file.Stat()
	return err != nil || !info.Mode().IsRegular()
}
