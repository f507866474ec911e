package directory

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"tandem/cli/backup/manifest"
	"tandem/shard"
	"tandem/wire/api"
)

// A shard's buffered lines are compressed and written once they reach maxFrameBytes. With many shards that happens
// earlier, so that all buffers together stay near maxBufferedBytes.
const (
	maxFrameBytes    = 256 << 10
	maxBufferedBytes = 16 << 20
)

// Writer is a backup that is being written. The caller adds all lines up to a checkpoint before it commits, so the
// files always match the resume token. After an error, the only valid call is CloseWriter.
type Writer struct {
	// Manifest describes the backup with the added lines. Its byte lengths and checksums do not include the lines
	// in buffers until those are written, at the latest by Commit.
	Manifest manifest.Manifest

	dir      *os.Root
	appender appender
	buffers  [][]byte // by shard: lines that are not written yet
	untidy   bool     // the directory may have files that Manifest no longer lists
}

// NewWriter returns the state of a backup whose directory the caller has locked.
func NewWriter(dir *os.Root, m manifest.Manifest) Writer {
	return Writer{Manifest: m, dir: dir, appender: newAppender(dir), buffers: make([][]byte, len(m.Current)),
		untidy: true}
}

// Add adds a shard's line to the backup. text is the line as the feed sent it, and at is the time of the checkpoint
// after it.
func Add(w *Writer, line api.FeedLine, text []byte, at time.Time) error {
	s := line.Shard
	if line.Op == api.OpReset {
		err := flush(w, s)
		w.Manifest, w.untidy = manifest.Reset(w.Manifest, s), true
		return err
	}

	if line.Erased {
		w.Manifest, _ = manifest.RecordErasure(w.Manifest, s, shard.ErasureHash(line.User.ID), positionOf(line))
	}
	if hasErasedValues(w.Manifest.Erased, line) { // the list of erasures can be ahead of the feed
		text = withoutValues(line)
	}
	if line.User.Attributes != nil {
		w.Manifest.Attributes = manifest.SomeAttributes
	}

	f := &w.Manifest.Current[s]
	f.Lines++
	if line.Op != api.OpCopy && f.Changed.IsZero() {
		f.Changed = at
	}
	if line.Op != api.OpCopy {
		w.Manifest = manifest.CheckDate(w.Manifest, s, line.Time, at)
	}

	w.buffers[s] = append(w.buffers[s], text...)
	if len(w.buffers[s]) < min(maxFrameBytes, maxBufferedBytes/len(w.buffers)) {
		return nil
	}

	return flush(w, s)
}

// Checkpoint records the checkpoint that follows the added lines.
func Checkpoint(w *Writer, checkpoint api.FeedLine) {
	w.Manifest.Token = checkpoint.Token
	if checkpoint.CaughtUp && checkpoint.Complete {
		w.Manifest = manifest.CatchUp(w.Manifest, checkpoint.Time)
	}
}

// Prune applies manifest.Prune, and reports whether it dropped anything. The next commit deletes the files.
func Prune(w *Writer, cutoff time.Time) bool {
	ranges := len(w.Manifest.Ranges)
	w.Manifest = manifest.Prune(w.Manifest, cutoff)

	pruned := len(w.Manifest.Ranges) < ranges
	w.untidy = w.untidy || pruned

	return pruned
}

// Continue makes the new copy in the directory's subdirectory the current one, as by manifest.Continue, and commits.
// Both backups must have committed all their lines.
func Continue(w *Writer, next manifest.Manifest, start []manifest.Span) error {
	w.Manifest = manifest.Continue(w.Manifest, next, start)
	if err := MoveNext(w.dir, next.Current, w.Manifest.Current); err != nil {
		return err
	}

	return Commit(w)
}

// flush appends a shard's buffered lines to its file.
func flush(w *Writer, shard int) (err error) {
	w.Manifest.Current[shard], err = appendFrame(w.appender, w.Manifest.Current[shard], w.buffers[shard])
	w.buffers[shard] = w.buffers[shard][:0]

	return err
}

// Commit makes everything up to the last checkpoint durable.
func Commit(w *Writer) error {
	for s := range w.buffers {
		if err := flush(w, s); err != nil {
			return err
		}
	}
	if err := syncFiles(w.appender); err != nil {
		return err
	}
	if err := manifest.Write(w.dir, w.Manifest); err != nil || !w.untidy {
		return err
	}

	var err error
	w.untidy, err = Trim(w.dir)

	return err
}

// IsTidy reports whether the last commit has deleted all files that it no longer lists. Readers postpone that.
func IsTidy(w *Writer) bool { return !w.untidy }

// CloseWriter closes the files and removes their uncommitted data, which frees space in case the disk is full.
func CloseWriter(w *Writer) {
	closeFiles(w.appender)
	_, _ = Trim(w.dir) // if this fails, the next run trims
}

// Trim deletes the shard files that the manifest does not list, and truncates the others to their listed lengths. The
// caller must hold the lock. While the directory has readers, which may follow an earlier manifest, Trim deletes no
// file, and reports whether it has postponed that.
func Trim(dir *os.Root) (postponed bool, err error) {
	m, err := manifest.Read(dir)
	if err != nil {
		return false, err
	}
	entries, err := list(dir)
	if err != nil {
		return false, err
	}

	// Make the current manifest durable before deleting anything. If a run crashed during a commit, a power loss could
	// otherwise bring back the previous manifest, which may need the deleted files.
	if err = manifest.SyncDir(dir); err != nil {
		return false, err
	}

	committed := map[string]int64{}
	for _, f := range manifest.Files(m) {
		committed[f.Name()] = f.Bytes
	}

	// A reader that arrives after this check reads the current manifest.
	self, err := dir.Open(".")
	if err != nil {
		return false, err
	}
	isRead := isContended(self, syscall.LOCK_EX) // see OpenToRead
	unlock(self)

	for _, name := range entries {
		switch {
		case name == manifest.TempName:
			err = dir.Remove(name)
		case !manifest.IsFileName(name):
		case committed[name] > 0:
			err = shorten(dir, name, committed[name])
		case isRead:
			postponed = true
		default:
			err = dir.Remove(name)
		}
		if err != nil {
			return postponed, err
		}
	}

	return postponed, nil
}

// shorten truncates a file that is longer than size.
func shorten(dir *os.Root, name string, size int64) error {
	if info, err := dir.Stat(name); err != nil || info.Size() <= size {
		return err
	}

	file, err := manifest.Open(dir, name, os.O_WRONLY)
	if err != nil {
		return err
	}

	return errors.Join(file.Truncate(size), file.Close())
}

// nextName is the subdirectory in which a new copy is taken. It is a backup of its own, so the copy can be resumed, and
// nothing refers to it before it is complete.
const nextName = "next-copy.tmp"

// OpenNext opens the subdirectory for a new copy, and returns its manifest, which is the zero value if the copy is new.
// The caller must hold the lock.
func OpenNext(dir *os.Root) (*os.Root, manifest.Manifest, error) {
	if next, err := dir.OpenRoot(nextName); err == nil {
		if m, err := resume(next); err == nil && m.Current != nil {
			return next, m, nil
		}
		_ = next.Close() // it is incomplete, as after a crash in MoveNext
	}

	next, err := openEmpty(dir, nextName)

	return next, manifest.Manifest{}, err
}

// openEmpty makes and opens a subdirectory, in place of any with that name.
func openEmpty(dir *os.Root, name string) (*os.Root, error) {
	err := dir.RemoveAll(name)
	if err == nil {
		err = dir.Mkdir(name, 0o700)
	}
	if err == nil {
		err = inherit(dir, name)
	}
	if err != nil {
		return nil, err
	}

	return dir.OpenRoot(name)
}

// MoveNext moves each file of the new copy up into the directory, under the name of its counterpart in to. The files
// count once a manifest lists them; until then, Trim deletes them.
func MoveNext(dir *os.Root, from, to []manifest.File) error {
	for s, f := range from {
		if f.Bytes == 0 {
			continue
		}

		name := filepath.Join(nextName, f.Name())
		if err := errors.Join(inherit(dir, name), dir.Rename(name, to[s].Name())); err != nil {
			return err
		}
	}

	return nil
}

// RemoveNext deletes the subdirectory for a new copy, if there is one.
func RemoveNext(dir *os.Root) error { return dir.RemoveAll(nextName) }
