package backup

import (
	"bytes"
	"cmp"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/internal/shell"
	"tandem/shard"
)

// To limit memory, a restore splits each shard into parts of about PartBytes of lines, and replays one part at a time.
// Every part needs an open temporary file, so a very large shard gets maxParts larger parts instead.
const (
	PartBytes = 16 << 20
	maxParts  = 1024
)

// Choice says which users to restore, and from which state.
type Choice struct {
	At  time.Time // zero for the latest state
	Pin string    // from Selector, with its At
	IDs []string  // sorted; nil for all users

	Except []string      // sorted: users to leave out, even if IDs has them
	Lines  map[int]int64 // by shard: how many lines to replay, whatever their dates
	Exact  bool          // the lines after the state are not needed
}

// Plan specifies which lines of a backup must be replayed to get the state to restore.
type Plan struct {
	Dir      *os.Root
	Manifest manifest.Manifest
	Range    manifest.Range
	At       time.Time     // later events are left out; zero for the end of Range
	IDs      []string      // the selected users, sorted; nil for all
	Except   []string      // as in Choice
	Lines    map[int]int64 // as in Choice
	Running  bool          // a backup is running in Dir
	Sources  []Source      // by shard
	readsOn  bool          // the lines after the state may have newer kept attributes, and are among the Sources

	// Erased has the versions that count as deleted, whatever the time.
	Erased manifest.Erased

	Scope
}

// Source is the file from which a shard is restored, and the number of parts into which the restore splits it.
type Source struct {
	File   manifest.File
	Parts  int     // 0 if the shard has no selected user
	Damage *Damage // nil if the file is intact

	LaterDamage error // why lines after the state may be lost, if they are needed
	stretches   []stretch
}

// stretch is intact lines of a file.
type stretch struct {
	file manifest.File
	run  directory.Run
}

// IsLost reports whether the plan's state needs lines that the file has lost.
func (s Source) IsLost() bool { return s.Damage != nil && s.Damage.Affects }

// PartID identifies a part: a subset of one shard's user ids, small enough to be replayed in memory.
type PartID struct{ Shard, Part int }

// Prepare chooses a state, and checks every file that it needs. A corrupt file is no error: its Source has a Damage.
func Prepare(dir *os.Root, choice Choice, partBytes int64) (plan Plan, err error) {
	plan = Plan{Dir: dir, At: choice.At, IDs: choice.IDs, Except: choice.Except, Lines: choice.Lines,
		Running: directory.IsLocked(dir)}
	plan.Manifest, err = directory.Read(dir)
	if err != nil {
		return Plan{}, err
	}

	plan.Erased = plan.Manifest.Erased

	if choice.Pin != "" {
		plan, err = pinned(plan, choice.Pin)
	} else {
		plan.Range, err = manifest.RangeAt(plan.Manifest, choice.At)
	}
	if err != nil {
		return Plan{}, err
	}

	plan.readsOn = !choice.Exact && plan.Manifest.Attributes != manifest.NoAttributes
	plan.Sources = make([]Source, len(plan.Range.Spans))
	selected := map[int]bool{}
	for _, id := range plan.IDs {
		selected[ShardOf(plan, id)] = true
	}

	for s, span := range plan.Range.Spans {
		if plan.IDs != nil && !selected[s] {
			continue
		}

		f := manifest.FileOf(plan.Manifest, s, span.Copy)
		source := Source{File: f}

		err = directory.CheckFile(dir, f)
		if errors.Is(err, manifest.ErrCorrupt) {
			damage := assess(dir, f, plan.Range, err)
			damage.Affects = !damage.Whole && (plan.At.IsZero() || plan.At.Truncate(time.Millisecond).After(damage.Until))
			if lines, chosen := plan.Lines[s]; chosen {
				damage.Affects = lines > damage.Head.Lines
			}
			source.Damage, err = &damage, nil
		}
		if err == nil {
			plan.Sources[s], err = withStretches(plan, source, partBytes)
		}
		if err != nil {
			return Plan{}, err
		}
	}

	return plan, checkChosenLines(plan)
}

// withStretches returns a source with the lines to read, and the number of parts that they need. If the plan reads on,
// it checks and adds the shard's later copies.
func withStretches(plan Plan, source Source, partBytes int64) (Source, error) {
	var size int64

	for _, f := range manifest.Files(plan.Manifest) { // a shard's copies are listed oldest first
		isLater := plan.readsOn && len(source.stretches) > 0
		if f.Shard != source.File.Shard || f.Copy != source.File.Copy && !isLater {
			continue
		}
		size += f.TextBytes

		damage := source.Damage
		if isLater {
			damage = nil
			if err := directory.CheckFile(plan.Dir, f); errors.Is(err, manifest.ErrCorrupt) {
				damage = &Damage{Cause: err}
				damage.Head, damage.Tail = directory.Salvage(plan.Dir, f)
			} else if err != nil {
				return source, err
			}
		}

		if damage == nil {
			source.stretches = append(source.stretches, stretch{f, directory.Run{Bytes: f.Bytes, Lines: f.Lines}})
			continue
		}
		source.stretches = append(source.stretches, stretch{f, damage.Head}, stretch{f, damage.Tail})
		if plan.readsOn {
			source.LaterDamage = damage.Cause
		}
	}
	source.Parts = int(min(size/partBytes+1, maxParts))

	return source, nil
}

// TimeOf returns the time of a plan's state.
func TimeOf(plan Plan) time.Time { return cmp.Or(plan.At, plan.Range.Until) }

// ShardOf returns the shard of the backup that a user id belongs to. A cluster with another number of shards may keep
// the user in another one.
func ShardOf(plan Plan, id string) int {
	s, _ := shard.ShardOf(shard.Layout{Shards: len(plan.Sources)}, id)

	return s
}

// PartOf returns the part that a selected user belongs to. The shard depends on the high bits of the id's hash and the
// part on the low bits, so a shard's users spread evenly over its parts.
func PartOf(plan Plan, id string) PartID {
	s := ShardOf(plan, id)

	return PartID{s, partIndex(id, plan.Sources[s].Parts)}
}

func partIndex(id string, parts int) int { return int(xxhash.Sum64String(id) % uint64(parts)) }

// IsSelected reports whether a plan covers a user.
func IsSelected(plan Plan, id string) bool {
	_, found := slices.BinarySearch(plan.IDs, id)
	_, excepted := slices.BinarySearch(plan.Except, id)

	return (found || plan.IDs == nil) && !excepted
}

// A time alone does not always identify a state. The nodes' clocks stamp the events and the gateway's clock ends a
// range, so the latest state may have events from after that end, and the next run may add events from before it. A pin
// therefore records how many lines of each shard a plan uses. It is a checksum, followed by each span's length;
// zeros at the end are left out.

// settleTime is how far before the end of a range a time is assumed to have all its events.
const settleTime = time.Minute

var errPin = errors.New("--pin names no state of this backup; give the --at and --pin that the interrupted command " +
	"printed, and the same backup (backup --keep may have pruned that state)")

// Selector returns the flags that select a plan's state again, even after the backup has grown.
func Selector(plan Plan) string {
	flags := "--at " + manifest.FormatTime(TimeOf(plan))
	if len(plan.Lines) > 0 {
		flags += " " + linesFlag(plan.Lines)
	}
	if plan.Range.Until.Sub(TimeOf(plan)) > settleTime {
		return flags
	}

	pin := binary.BigEndian.AppendUint32(nil, checksum(plan))
	for _, span := range plan.Range.Spans {
		pin = binary.AppendUvarint(pin, uint64(span.Last-span.First))
	}
	pin = pin[:crc32.Size+len(bytes.TrimRight(pin[crc32.Size:], "\x00"))]

	return flags + " --pin " + shell.Word(base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(pin))
}

// pinned returns the plan with the range and the time that it had when Selector made a pin.
func pinned(plan Plan, text string) (Plan, error) {
	pin, err := base32.StdEncoding.WithPadding(base32.NoPadding).DecodeString(text)
	if err != nil || len(pin) < crc32.Size {
		return Plan{}, errPin
	}

	for _, r := range plan.Manifest.Ranges {
		covered := !plan.At.Before(r.From) && !plan.At.After(r.Until)
		r.Spans = slices.Clone(r.Spans)
		lengths := pin[crc32.Size:]
		for s, span := range r.Spans {
			length, size := binary.Uvarint(lengths)
			lengths = lengths[max(size, 0):]
			r.Spans[s].Last = span.First + int64(min(length, uint64(span.Last-span.First)))
		}
		r.Until = plan.At

		// The plan was either for the given time, or for the latest state when the range ended at that time.
		for _, at := range []time.Time{plan.At, {}} {
			candidate := plan
			candidate.Range, candidate.At = r, at
			if covered && checksum(candidate) == binary.BigEndian.Uint32(pin) {
				return candidate, nil
			}
		}
	}

	return Plan{}, errPin
}

// checksum covers everything that determines a plan's state.
func checksum(plan Plan) uint32 {
	spans := manifest.OriginalSpans(plan.Range.Spans)
	state := fmt.Appendln(nil, plan.Manifest.Incarnation, TimeOf(plan).UnixMilli(), plan.At.IsZero(), spans)
	if len(plan.Lines) > 0 {
		state = fmt.Append(state, plan.Lines)
	}

	return crc32.ChecksumIEEE(state)
}
