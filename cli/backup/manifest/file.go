package manifest

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"tandem/shard"
)

// Format is the latest version of the backup format. Raise it if an earlier release would misread a backup, or lose
// users or restorable times when it extends it.
const Format = 4

// A backup has the lowest format that holds it, so that the release before this one can still use it.
const (
	plainFormat   = 1 // without attributes and constraints
	publicFormat  = 2 // without private attributes
	privateFormat = 3 // without erasures
)

// The manifest's name, and the name under which the next one is written.
const (
	Name     = "manifest.json"
	TempName = Name + ".tmp"
)

// ErrCorrupt marks a file of a backup that is missing, truncated or altered.
var ErrCorrupt = errors.New("corrupt backup")

// ErrPruned marks a file that a running backup has deleted since its reader read the manifest.
var ErrPruned = errors.New("pruned by a running backup")

// envelope is the content of the manifest's file. The checksum covers the exact bytes of Backup.
type envelope struct {
	Format int            `json:"format"`
	CRC    uint32         `json:"crc32c"`
	Backup jsontext.Value `json:"backup"`
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Read returns the manifest in a directory. If there is none, the error matches os.ErrNotExist.
func Read(dir *os.Root) (Manifest, error) {
	file, err := Open(dir, Name, os.O_RDONLY)
	if err != nil {
		return Manifest{}, err
	}
	defer file.Close()

	path := filepath.Join(dir.Name(), Name)
	text, err := io.ReadAll(file)
	if err != nil {
		return Manifest{}, err
	}

	// Decode only the format version first, because a later format may change every other field.
	var version struct {
		Format int `json:"format"`
	}
	if json.Unmarshal(text, &version) == nil && version.Format > Format {
		return Manifest{}, fmt.Errorf("%s has backup format %d, but this release reads only up to format %d; use a "+
			"later release", path, version.Format, Format)
	}

	m, err := Decode(text)
	if err != nil {
		return Manifest{}, fmt.Errorf("%w: %s: %w", ErrCorrupt, path, err)
	}

	return m, nil
}

// Decode returns the manifest in a text, if it is intact and consistent.
func Decode(text []byte) (m Manifest, err error) {
	var e envelope
	if json.Unmarshal(text, &e) != nil || e.Format < plainFormat {
		return m, errors.New("truncated, altered, or not the manifest of a backup")
	}
	if crc32.Checksum(e.Backup, castagnoli) != e.CRC {
		return m, errors.New("altered: its checksum does not match")
	}
	if err = json.Unmarshal(e.Backup, &m); err != nil {
		return m, err
	}

	if e.Format != formatOf(m) { // the checksum does not cover it
		return m, errors.New("altered: its format does not match its content")
	}

	shards := len(m.Current)
	if shards == 0 || shards > shard.MaxShards || m.Open && len(m.Ranges) == 0 {
		return m, errors.New("its lists of shards and restorable periods are inconsistent")
	}
	for _, r := range m.Ranges {
		if len(r.Spans) != shards {
			return m, fmt.Errorf("a restorable period lists %d shards, but the backup has %d", len(r.Spans), shards)
		}
	}

	return m, nil
}

func formatOf(m Manifest) int {
	hasConstraints := slices.ContainsFunc(m.Indexes, func(set IndexSet) bool { return len(set.Unique) > 0 })
	switch {
	case len(m.Erased) > 0:
		return Format
	case len(m.Private) > 0:
		return privateFormat
	case m.Attributes == SomeAttributes || hasConstraints:
		return publicFormat
	}

	return plainFormat
}

// Write replaces the manifest in a directory, atomically and durably. The caller must first sync the files that the
// manifest describes.
func Write(dir *os.Root, m Manifest) error {
	body, err := json.Marshal(m)
	if err != nil {
		return err
	}
	text := fmt.Appendf(nil, `{"format":%d,"crc32c":%d,"backup":%s}`+"\n", formatOf(m),
		crc32.Checksum(body, castagnoli), body)

	temp, err := Create(dir, TempName)
	if err != nil {
		return err
	}
	_, err = temp.Write(text)
	if err = errors.Join(err, temp.Sync(), temp.Close()); err != nil {
		return err
	}

	// Sync the directory, so that new shard files cannot vanish in a crash after the manifest has listed them.
	if err = SyncDir(dir); err != nil {
		return err
	}
	if err = dir.Rename(TempName, Name); err != nil {
		return err
	}

	return SyncDir(dir)
}

// Open opens a file of a backup. Its error has the file's whole path, which os.Root leaves out.
func Open(dir *os.Root, name string, flags int) (*os.File, error) {
	file, err := dir.OpenFile(name, flags, 0o600)
	if failed, ok := errors.AsType[*os.PathError](err); ok {
		err = &os.PathError{Op: "open", Path: filepath.Join(dir.Name(), name), Err: failed.Err}
	}

	return file, err
}

// Create creates an empty file that belongs to the backup's owner. It replaces any file of that name.
func Create(dir *os.Root, name string) (*os.File, error) {
	_ = dir.Remove(name) // there is usually none, and Open reports one that remains

	file, err := Open(dir, name, os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if err == nil {
		Inherit(dir, file)
	}

	return file, err
}

// Inherit gives a file the owner, group and permissions of the backup's manifest, so that a run by another user, such
// as root, locks nobody out. Without a manifest, or if it is root's, the owner is that of the directory.
//
// Failures are ignored. Only root may give a file away, and some file systems have no owners; the file then stays with
// the user who runs the command, who can go on using the backup.
func Inherit(dir *os.Root, file *os.File) {
	model, err := dir.Stat(".")
	if err != nil {
		return
	}
	owner := model.Sys().(*syscall.Stat_t)

	if model, err := dir.Stat(Name); err == nil {
		if stat := model.Sys().(*syscall.Stat_t); stat.Uid != 0 || owner.Uid == 0 {
			owner = stat
		}

		mode := model.Mode().Perm() | 0o600
		if info, err := file.Stat(); err == nil && info.IsDir() {
			mode |= mode & 0o444 >> 2 // a directory needs search permission to be read
		}
		_ = file.Chmod(mode)
	}

	if file.Chown(int(owner.Uid), int(owner.Gid)) != nil {
		_ = file.Chown(-1, int(owner.Gid))
	}
}

// SyncDir makes the entries of a directory durable.
func SyncDir(dir *os.Root) error {
	file, err := Open(dir, ".", os.O_RDONLY)
	if err != nil {
		return err
	}

	return errors.Join(file.Sync(), file.Close())
}
