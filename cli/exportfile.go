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

// partSuffix is appended to the file's name while an export is being written. The file gets its final name only when it
// is complete, so a failed export does not destroy the previous file.
const partSuffix = ".part"

// checkpoint is a position in an export. The zero value is the start.
type checkpoint struct {
	users  int
	bytes  int64
	crc    uint32 // checksum of the bytes written so far
	cursor string // the API's cursor for the next page
}

// checkpointFormat is the syntax of --after. Checkpoints printed by earlier releases must stay valid.
const checkpointFormat = "%d:%d:%x:%s"

func parseCheckpoint(text string) (c checkpoint, err error) {
	if text == "" {
		return c, nil
	}
	if _, err = fmt.Sscanf(text, checkpointFormat, &c.users, &c.bytes, &c.crc, &c.cursor); err != nil {
		return c, fmt.Errorf("--after %q: expected a checkpoint printed by an interrupted export", text)
	}
	return c, nil
}

// descriptorPath matches paths that name an open file descriptor, such as /dev/stdout or /dev/fd/3.
var descriptorPath = regexp.MustCompile(`^/(dev/std(out|err)|(dev|proc/\w+)/fd/\d+)$`)

// openExport opens the temporary file path.part, with the owner and permissions of the file it will replace. If path is
// a pipe, device or file descriptor, path itself is opened.
func openExport(path string, at checkpoint) (*os.File, error) {
	old, statErr := os.Stat(path)
	exists := statErr == nil
	if exists && (!old.Mode().IsRegular() || descriptorPath.MatchString(path)) {
		return os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	}

	if _, err := os.Lstat(path); err == nil {
		path, err = filepath.EvalSymlinks(path)
		if err != nil {
			return nil, fmt.Errorf("cannot resolve the output file's symbolic links: %w", err)
		}
	}

	path += partSuffix
	if at.cursor != "" {
		return reopenPart(path, at)
	}

	_ = os.Remove(path) // remove an earlier export's .part file; if this fails, so does the exclusive create below
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil || !exists {
		return file, err
	}

	// Copy the old file's group, mode and owner as far as permitted. If the group cannot be copied, the mode stays
	// 0600. Only root can change the owner.
	owner := old.Sys().(*syscall.Stat_t)
	if err := file.Chown(-1, int(owner.Gid)); err == nil {
		_ = file.Chmod(old.Mode())
		_ = file.Chown(int(owner.Uid), -1)
	}

	return file, nil
}

// reopenPart opens an interrupted export's .part file, verifies its checksum, and truncates it to the checkpoint.
func reopenPart(path string, at checkpoint) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}

	sum := crc32.NewIEEE()
	if _, err = io.CopyN(sum, file, at.bytes); err == io.EOF || err == nil && sum.Sum32() != at.crc {
		err = fmt.Errorf("--after: %s does not match the checkpoint, or a filter, --attributes or --meta has "+
			"changed; start again without --after", path)
	}
	if err == nil {
		err = file.Truncate(at.bytes)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// syncEvery is how many bytes an export writes between two syncs. One sync of a whole file would stall the writes of
// any node on the same disk beyond the latency budget.
const syncEvery = 8 << 20

// writePage appends a page to an output that has size bytes.
func writePage(out io.Writer, page []byte, size int64) error {
	if _, err := out.Write(page); err != nil {
		return err
	}

	isDue := size%syncEvery+int64(len(page)) >= syncEvery
	if file, ok := out.(interface{ Sync() error }); ok && isDue && !mayBlock(out) {
		return file.Sync()
	}
	return nil
}

// publishExport gives a complete .part file its final name. It fails if another export has replaced that file.
func publishExport(part *os.File) error {
	if err := part.Sync(); err != nil {
		return err
	}

	written, err := part.Stat()
	named, statErr := os.Stat(part.Name())
	if err != nil || statErr != nil || !os.SameFile(written, named) {
		return fmt.Errorf("%s was replaced or removed during the export", part.Name())
	}

	return os.Rename(part.Name(), strings.TrimSuffix(part.Name(), partSuffix))
}
