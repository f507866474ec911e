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
	syncNoteSlotSize = 512 // a sector, so that a write to one slot cannot tear the other

	// A slot has these big-endian fields, at the given offsets, and then zeros.
	noteStartAt    = 0
	noteNumberAt   = 8
	noteSequenceAt = 16
	noteBootAt     = 24
	noteCRCAt      = 32 // CRC32C of the fields before it
	syncNoteSize   = 36
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// SyncNote records the last batch known to be synced to the WAL, so that recovery can tell the loss of a synced batch
// from an append that a crash interrupted. The note is obsolete once a segment header shows that RocksDB has flushed
// that batch.
type SyncNote struct {
	Head     walcheck.BatchHead // the batch's start number and batch number; Counts is empty
	Sequence uint64             // the batch's sequence number in the WAL, as in Log.Sequence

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
	binary.BigEndian.PutUint64(slot[noteStartAt:], note.Head.Start)
	binary.BigEndian.PutUint64(slot[noteNumberAt:], note.Head.Number)
	binary.BigEndian.PutUint64(slot[noteSequenceAt:], note.Sequence)
	binary.BigEndian.PutUint64(slot[noteBootAt:], note.Boot)
	binary.BigEndian.PutUint32(slot[noteCRCAt:], crc32.Checksum(slot[:noteCRCAt], castagnoli))

	return append(b, slot...)
}

// newestSyncNote returns the newest intact note in the contents of a file, or the zero value if there is none.
func newestSyncNote(data []byte) SyncNote {
	var newest SyncNote
	for ; len(data) >= syncNoteSize; data = data[min(syncNoteSlotSize, len(data)):] {
		if crc32.Checksum(data[:noteCRCAt], castagnoli) != binary.BigEndian.Uint32(data[noteCRCAt:]) {
			continue
		}

		var note SyncNote
		note.Head.Start = binary.BigEndian.Uint64(data[noteStartAt:])
		note.Head.Number = binary.BigEndian.Uint64(data[noteNumberAt:])
		note.Sequence = binary.BigEndian.Uint64(data[noteSequenceAt:])
		note.Boot = binary.BigEndian.Uint64(data[noteBootAt:])

		laterProcess := note.Head.Start > newest.Head.Start
		laterBatch := note.Head.Start == newest.Head.Start && note.Head.Number >= newest.Head.Number
		if laterProcess || laterBatch {
			newest = note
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
