package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/vmihailenco/msgpack/v5"

	"tandem/internal/unpack"
	"tandem/shard"
	"tandem/shard/replica"
)

// SuffixKey is the key of a shard.Suffix, which describes the log suffix that this node stores as a shard's witness.
// Each entry of that suffix has the key SuffixKey followed by its LSN. The values are msgpack arrays. If an entry has a
// known shard.Before or a Replaced, the first follows the array and takes beforeSize bytes, and the second is the rest.
const SuffixKey = "s"

// maxKeyDeletes is the most entries that are deleted one by one when a suffix is cleared. A longer suffix is cleared
// with a range deletion.
const maxKeyDeletes = 1024

// ErrSuffix reports a witness's stored log suffix that is incomplete or malformed.
var ErrSuffix = errors.New("corrupt witness log")

// SuffixWrite identifies a write to a witness's log suffix, so that the replica's state machine can be told which write
// has been stored. Number is the write's serial number, and is never 0. End and Marker are the values of those fields
// in the shard.Suffix after the write.
type SuffixWrite struct{ Number, End, Marker uint64 }

// SuffixPart serializes a PersistSuffix effect, which changes the log suffix that this node stores as the witness of
// shard s. before describes the suffix before the change.
func SuffixPart(s int, family uint32, before *shard.Suffix, fx *replica.Effect) Part {
	after := fx.Suffix
	p := Part{Shard: s, Suffix: SuffixWrite{Number: fx.Serial, End: after.End, Marker: after.Marker}}

	// Clear a short suffix key by key, because a part with a range deletion needs AtOnce, which makes the loop that
	// writes the WAL wait for RocksDB.
	cleared := after.Named == 0 // the node is no longer the shard's witness
	if cleared && before.End-before.Base <= maxKeyDeletes {
		addRecord(&p, tagFamilyDelete, family, []byte(SuffixKey), nil)
		deleteSuffixEntries(&p, family, before.Base, before.End)
		return p
	}
	if cleared { // the range starts below SuffixKey to avoid a RocksDB bug (see WipePart)
		addRecord(&p, tagFamilyRange, family, []byte{SuffixKey[0] - 1}, []byte{SuffixKey[0] + 1})
		p.AtOnce = true
		return p
	}

	// Store the description and the new entries.
	var value bytes.Buffer
	enc := msgpack.GetEncoder()
	defer msgpack.PutEncoder(enc)
	enc.Reset(&value)
	enc.UseArrayEncodedStructs(true)
	enc.UseCompactInts(true)

	err := enc.Encode(after)
	addRecord(&p, tagFamilyPut, family, []byte(SuffixKey), value.Bytes())

	for i := range fx.Entries {
		e := &fx.Entries[i]
		if e.LSN <= after.Base { // both replicas already have this entry, so it is not stored
			continue
		}

		value.Reset()
		err = errors.Join(err, encodeEntry(enc, e))
		stored := value.Bytes()
		if e.Before.Known || e.Replaced != "" {
			stored = append(appendBefore(stored, &e.Before), e.Replaced...)
		}
		addRecord(&p, tagFamilyPut, family, lsnKey(SuffixKey[0], e.LSN), stored)
	}
	if err != nil {
		panic("store: encoding a suffix: " + err.Error())
	}

	deleteSuffixEntries(&p, family, before.Base, min(after.Base, before.End)) // trimmed from the start
	deleteSuffixEntries(&p, family, after.End, before.End)                    // cut off the end

	return p
}

// deleteSuffixEntries adds to p a deletion of each entry with an LSN above after, up to and including last.
func deleteSuffixEntries(p *Part, family uint32, after, last uint64) {
	for lsn := after + 1; lsn <= last; lsn++ {
		addRecord(p, tagFamilyDelete, family, lsnKey(SuffixKey[0], lsn), nil)
	}
}

// ReadSuffix returns the description of the witness's log suffix in a scan, or the zero value if there is none. It
// returns ErrSuffix if there are entries but no description, if the description is malformed, or if there are entries
// after the end that it states.
func ReadSuffix(scan Scan) (shard.Suffix, error) {
	w := WalkKind(scan, []byte(SuffixKey))
	if !Advance(&w) {
		return shard.Suffix{}, w.Err
	}
	if string(w.Key) != SuffixKey {
		return shard.Suffix{}, fmt.Errorf("%w: it has entries but no description (the record of their epoch and LSN "+
			"range)", ErrSuffix)
	}

	var suffix shard.Suffix
	if _, err := unpack.First(w.Value, &suffix); err != nil {
		return shard.Suffix{}, fmt.Errorf("%w: decoding its description: %w", ErrSuffix, err)
	}
	if suffix.Named == 0 || suffix.Base > suffix.End {
		return shard.Suffix{}, fmt.Errorf("%w: its description is invalid: witness since epoch %d, LSNs %d to %d",
			ErrSuffix, suffix.Named, suffix.Base, suffix.End)
	}

	w = WalkKind(scan, lsnKey(SuffixKey[0], suffix.End+1))
	if Advance(&w) {
		return suffix, fmt.Errorf("%w: it has entries after its end, which is recorded as LSN %d", ErrSuffix, suffix.End)
	}

	return suffix, w.Err
}

// ReadSuffixEntries returns the suffix's entries with an LSN above after. It stops after maxEntries, or once their size
// reaches maxBytes. It returns none if the suffix starts later than after+1, because the result would have a gap. It
// returns ErrSuffix if an entry is missing or malformed.
func ReadSuffixEntries(scan Scan, suffix *shard.Suffix, after uint64, maxEntries, maxBytes int) ([]shard.Entry, error) {
	if after < suffix.Base {
		return nil, nil
	}

	decoder := msgpack.GetDecoder()
	defer msgpack.PutDecoder(decoder)

	var entries []shard.Entry
	w := WalkKind(scan, lsnKey(SuffixKey[0], after+1))
	for lsn := after + 1; lsn <= suffix.End && len(entries) < maxEntries && maxBytes > 0; lsn++ {
		found := Advance(&w)
		if w.Err != nil { // possibly an I/O error, so do not report the entry as corrupt
			return nil, w.Err
		}

		value := bytes.NewReader(w.Value)
		decoder.Reset(value)
		entry, err := decodeEntry(decoder)
		readable := found && err == nil
		inPlace := entry.LSN == lsn && entry.Epoch == shard.EpochAt(suffix.History, lsn)
		if !readable || !inPlace {
			return nil, fmt.Errorf("%w: the entry at LSN %d is missing or malformed", ErrSuffix, lsn)
		}

		// What the decoder has left is the entry's Before and Replaced; see SuffixKey.
		if rest := w.Value[len(w.Value)-value.Len():]; len(rest) >= beforeSize {
			entry.Before = readBefore(rest)
			entry.Replaced = string(rest[beforeSize:])
		}

		entries = append(entries, entry)
		maxBytes -= len(w.Value)
	}

	return entries, nil
}

// LoadSuffix is ReadSuffix for start-up, and also checks the suffix's first entries and its last. Checking all would
// delay the start, because a suffix can be as large as --witness-mb. The others are checked when a backup fetches them.
func LoadSuffix(scan Scan) (shard.Suffix, error) {
	suffix, err := ReadSuffix(scan)
	if err != nil || suffix.End == suffix.Base {
		return suffix, err
	}

	_, firstErr := ReadSuffixEntries(scan, &suffix, suffix.Base, math.MaxInt, scanReadahead)
	_, lastErr := ReadSuffixEntries(scan, &suffix, suffix.End-1, 1, 1)

	return suffix, cmp.Or(firstErr, lastErr)
}
