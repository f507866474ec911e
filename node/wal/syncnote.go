package wal

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sys/unix"

	"tandem/node/internal/durable"
	"tandem/shard/walcheck"
)

// The file that stores the SyncNote has two slots that are written alternately, so one stays intact if a write is torn.
const (
	SyncNoteName     = "synced-to"
	syncNoteSlotSize = 512
	syncNoteSize     = 4*8 + 4 // start number, batch number, sequence number and boot id, then their CRC32C
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// SyncNote records the last batch known to be synced to the WAL, so that recovery can tell the loss of a synced batch
// from an append that a crash interrupted. The note is obsolete once a segment header shows that RocksDB has flushed
// that batch.
type SyncNote struct {
	Head     walcheck.BatchHead // the batch's start number and batch number; Counts is empty
	Sequence uint64
	// Boot is the BootID when the note was written. It is set to 0 after a failed write, which may have left garbage
	// after the batch: recovery tolerates such garbage only after a reboot, and 0 counts as one.
	Boot uint64
}

// LastSynced returns the sync note for the last batch of l. Do not use the note if the last append to l failed.
func LastSynced(l Log, boot uint64) SyncNote {
	head := walcheck.BatchHead{Start: l.Tally.Start, Number: l.Tally.Batches}

	return SyncNote{Head: head, Sequence: l.Sequence, Boot: boot}
}

// BootID returns a number that changes whenever the machine reboots, or 0 if it is unavailable.
func BootID() uint64 {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return 0
	}

	return xxhash.Sum64(id)
}

// appendSyncNote appends a note, padded to the size of a slot.
func appendSyncNote(b []byte, note SyncNote) []byte {
	slot := make([]byte, syncNoteSlotSize)
	binary.BigEndian.PutUint64(slot, note.Head.Start)
	binary.BigEndian.PutUint64(slot[8:], note.Head.Number)
	binary.BigEndian.PutUint64(slot[16:], note.Sequence)
	binary.BigEndian.PutUint64(slot[24:], note.Boot)
	binary.BigEndian.PutUint32(slot[32:], crc32.Checksum(slot[:32], castagnoli))

	return append(b, slot...)
}

// newestSyncNote returns the newest intact note in the contents of a file, or the zero value if there is none.
func newestSyncNote(data []byte) SyncNote {
	var newest SyncNote
	for ; len(data) >= syncNoteSize; data = data[min(syncNoteSlotSize, len(data)):] {
		if crc32.Checksum(data[:32], castagnoli) != binary.BigEndian.Uint32(data[32:]) {
			continue
		}

		head := walcheck.BatchHead{Start: binary.BigEndian.Uint64(data), Number: binary.BigEndian.Uint64(data[8:])}
		if head.Start > newest.Head.Start || head.Start == newest.Head.Start && head.Number >= newest.Head.Number {
			newest = SyncNote{
				Head:     head,
				Sequence: binary.BigEndian.Uint64(data[16:]),
				Boot:     binary.BigEndian.Uint64(data[24:]),
			}
		}
	}

	return newest
}

// ReadSyncNote returns the newest intact sync note of a data directory.
func ReadSyncNote(dir string) (SyncNote, error) {
	data, err := os.ReadFile(filepath.Join(dir, SyncNoteName))

	return newestSyncNote(data), err
}

// WriteSyncNote durably writes a note to slot 0 or 1. The caller must alternate between them.
func WriteSyncNote(dir string, note SyncNote, slot int64) error {
	path := filepath.Join(dir, SyncNoteName)
	_, err := os.Lstat(path)
	existed := err == nil

	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|unix.O_DSYNC, 0o644)
	if err != nil {
		return err
	}

	_, err = f.WriteAt(appendSyncNote(nil, note), slot*syncNoteSlotSize)
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}

	if existed {
		return nil
	}

	return durable.SyncDir(dir)
}
