package manifest

import (
	"fmt"
	"regexp"
	"slices"
	"time"
)

// Manifest describes the committed contents of a backup directory.
type Manifest struct {
	Incarnation string `json:"incarnation"`
	Token       string `json:"token"` // resume token of the feed, after the last line in the Current files

	Current []File `json:"current"` // by shard: the file to which new lines are appended
	Earlier []File `json:"earlier"` // files that a new copy has replaced, kept because one of the Ranges needs them

	Ranges []Range `json:"ranges"` // the periods that can be restored, oldest first
	Open   bool    `json:"open"`   // the last range can still grow: the feed has had no gap since it began

	Indexes []IndexSet `json:"indexes,omitempty"` // oldest first; a new set is added only if it differs

	// Private has each attribute that has been private, with the time when it was found to be public again, or zero.
	Private map[string]time.Time `json:"private,omitempty"`

	// Public has the periods before and between those in which such an attribute was private. An earlier release drops
	// them, which only makes an undo mark more.
	Public []PublicPeriod `json:"public,omitempty"`

	// Erased only grows, even if a recovered cluster has lost some of its erasures.
	Erased Erased `json:"erased,omitempty"`

	// Inherited has the erasures that a restore has passed on to the cluster, by the incarnation that made them. They
	// cover no line. An earlier release drops them, and the next run of this one reads them again.
	Inherited map[string]Erased `json:"inherited,omitempty"`

	// Attributes decides the format. Unless it is SomeAttributes, the lines of an old backup may still have some.
	Attributes string `json:"attributes,omitempty"`
}

// The values of Manifest.Attributes.
const (
	NoAttributes   = "none"
	SomeAttributes = "some"
)

// File describes the committed part of a shard file, which has one copy of the shard's users and the events that
// followed. If it has no bytes, the file need not exist on disk.
type File struct {
	Shard int `json:"shard"`
	Copy  int `json:"copy"` // which copy of the shard this is, from 1; each gap starts a new copy. See also Rewritten.

	Bytes     int64  `json:"bytes"`
	CRC       uint32 `json:"crc32c"`
	Lines     int64  `json:"lines"`
	TextBytes int64  `json:"text_bytes"` // the size of the lines before compression

	Changed time.Time `json:"changed,omitzero"` // when the file got its first event, if that is known

	Misdated []Misdated `json:"misdated,omitempty"` // in the order of the lines

	// Scrubbed means that no line has values that Manifest.Erased covers. An earlier release drops it when it extends the
	// backup, which only causes another search. Tried means that this run has begun one since the shard's last erasure.
	Scrubbed bool `json:"scrubbed,omitzero"`
	Tried    bool `json:"-"`
}

// Range is a period in which every shard can be restored to any moment. Both ends are included.
type Range struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
	Spans []Span    `json:"shards"`
}

// Span is the lines of one shard's file that belong to a Range. Replaying the file up to line First gives the shard's
// state at the start of the range, and replaying it up to line Last gives the state at the end.
type Span struct {
	Copy  int   `json:"copy"`
	First int64 `json:"first"`
	Last  int64 `json:"last"`
}

var fileName = regexp.MustCompile(`^shard-\d{4}-\d{4,}\.ndjson\.zst$`)

// Name returns the name of the file in the backup directory.
func (f File) Name() string { return fmt.Sprintf("shard-%04d-%04d.ndjson.zst", f.Shard, f.Copy) }

// IsFileName reports whether a name has the form that File.Name returns.
func IsFileName(name string) bool { return fileName.MatchString(name) }

// New returns the manifest of a backup that has no lines yet.
func New(incarnation string, shards int) Manifest {
	m := Manifest{Incarnation: incarnation, Current: make([]File, shards), Attributes: NoAttributes}
	for s := range m.Current {
		m.Current[s] = File{Shard: s, Copy: 1, Scrubbed: true}
	}

	return m
}

// Files returns all files of a backup.
func Files(m Manifest) []File { return slices.Concat(m.Earlier, m.Current) }

// Newest returns the newest time that a backup can restore, or the zero time if there is none.
func Newest(m Manifest) time.Time {
	if len(m.Ranges) == 0 {
		return time.Time{}
	}

	return m.Ranges[len(m.Ranges)-1].Until
}

// FileOf returns the file of one copy of a shard, or the zero value if the manifest has none.
func FileOf(m Manifest, shard, number int) File {
	if m.Current[shard].Copy == number {
		return m.Current[shard]
	}
	for _, f := range m.Earlier {
		if f.Shard == shard && f.Copy == number {
			return f
		}
	}

	return File{}
}

// Reset records a gap in a shard's feed: it ends the last restorable range, and starts a new file for the shard. The
// old file is removed from the manifest if no range uses it. Reset modifies the slices of m, so only the result may be
// used afterwards.
func Reset(m Manifest, shard int) Manifest {
	old := m.Current[shard]
	if n := len(m.Ranges); n > 0 && m.Ranges[n-1].Spans[shard].Copy == old.Copy {
		m.Earlier = append(m.Earlier, old)
	}
	m.Current[shard] = File{Shard: shard, Copy: old.Copy + 1, Scrubbed: true}
	m.Open = false

	return m
}

// CatchUp records that the current files have every write that was acknowledged before the given time. It extends the
// last range, or begins a new one if none is open. It modifies the slices of m, so only the result may be used
// afterwards.
func CatchUp(m Manifest, at time.Time) Manifest {
	if !m.Open {
		spans := make([]Span, len(m.Current))
		for s, f := range m.Current {
			spans[s] = Span{Copy: f.Copy, First: f.Lines}
		}
		m.Ranges = append(m.Ranges, Range{From: at, Until: at, Spans: spans})
		m.Open = true
	}

	last := &m.Ranges[len(m.Ranges)-1]
	if at.After(last.Until) { // the gateway's clock may go back
		last.Until = at
	}
	for s, f := range m.Current {
		last.Spans[s].Last = f.Lines
	}

	return m
}

// IndexSet is the indexes and unique constraints that the cluster had from some time on, as far as the backup has seen.
type IndexSet struct {
	From   time.Time `json:"from"`
	Names  []string  `json:"names"`
	Unique []string  `json:"unique,omitempty"` // the fields
}

// RecordIndexes notes the indexes and constraints that the cluster has at the end of the last range, and reports
// whether that is news. It modifies the slices of m, so only the result may be used afterwards.
func RecordIndexes(m Manifest, names, unique []string) (Manifest, bool) {
	latest := IndexesAt(m, time.Time{})
	if len(m.Indexes) > 0 && slices.Equal(latest.Names, names) && slices.Equal(latest.Unique, unique) {
		return m, false
	}

	set := IndexSet{Names: names, Unique: unique}
	if len(m.Ranges) > 0 {
		set.From = m.Ranges[len(m.Ranges)-1].Until
	}
	m.Indexes = append(m.Indexes, set)

	return m, true
}

// IndexesAt returns the cluster's indexes and constraints at a time, or the latest ones for the zero time. A time
// before the first record gets that record. The set is empty if the backup has none.
func IndexesAt(m Manifest, at time.Time) (found IndexSet) {
	for i, set := range m.Indexes {
		if i == 0 || at.IsZero() || !set.From.After(at) {
			found = set
		}
	}

	return found
}
