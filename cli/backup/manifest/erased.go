package manifest

import (
	"slices"

	"tandem/shard"
)

// Erased maps the shard.ErasureHash of each erased id to its latest erasure.
type Erased map[string]Erasure

// Erasure is a position in the log of a user's shard. No version of the user up to there may be restored.
type Erasure struct {
	Epoch uint64 `json:"epoch"`
	LSN   uint64 `json:"lsn"`
}

// Covers reports whether the version at a position is erased.
func Covers(erased Erased, hash string, version shard.Position) bool {
	erasure, found := erased[hash]

	return found && shard.ComparePositions(version, shard.Position(erasure)) <= 0
}

// Erase adds an erasure, and reports whether that is news. It never covers less than before, even if the cluster has
// lost a later erasure. It modifies erased, so only the result may be used afterwards.
func Erase(erased Erased, hash string, at shard.Position) (Erased, bool) {
	if Covers(erased, hash, at) {
		return erased, false
	}
	if erased == nil {
		erased = Erased{}
	}
	erased[hash] = Erasure(at)

	return erased, true
}

// RecordErasure adds an erasure in a shard of the backup's cluster, and reports whether that is news. It modifies m, so
// only the result may be used afterwards.
func RecordErasure(m Manifest, s int, hash string, at shard.Position) (_ Manifest, isNew bool) {
	m.Erased, isNew = Erase(m.Erased, hash, at)
	if !isNew {
		return m, false
	}

	for _, files := range [][]File{m.Earlier, m.Current} {
		for i := range files {
			if files[i].Shard == s {
				files[i].Scrubbed, files[i].Tried = false, false
			}
		}
	}

	return m, true
}

// RecordInherited is like RecordErasure, for an erasure that another cluster has made.
func RecordInherited(m Manifest, cluster, hash string, at shard.Position) (_ Manifest, isNew bool) {
	if m.Inherited == nil {
		m.Inherited = map[string]Erased{}
	}
	m.Inherited[cluster], isNew = Erase(m.Inherited[cluster], hash, at)

	return m, isNew
}

// Unscrubbed returns the files that may have values of erased users.
func Unscrubbed(m Manifest) []File {
	return slices.DeleteFunc(Files(m), func(f File) bool { return f.Scrubbed || len(m.Erased) == 0 })
}

// rewriteStep is what each rewrite adds to a file's Copy. The file needs a new name, because readers and the last
// commit still use the old one, and a name of another form would need a new format.
const rewriteStep = 1_000_000

// Rewritten returns a file as it is before the first byte of its rewrite.
func Rewritten(f File) File {
	f.Copy += rewriteStep
	f.Bytes, f.TextBytes = 0, 0
	f.CRC = 0

	return f
}

// OriginalSpans returns spans in a form that no rewrite changes.
func OriginalSpans(spans []Span) []Span {
	spans = slices.Clone(spans)
	for s := range spans {
		spans[s].Copy %= rewriteStep
	}

	return spans
}

// Replace returns a manifest in which f stands for the copy with the given number, whose lines it must have in the same
// places. It modifies the slices of m, so only the result may be used afterwards.
func Replace(m Manifest, number int, f File) Manifest {
	for _, files := range [][]File{m.Earlier, m.Current} {
		if i := slices.IndexFunc(files, func(old File) bool { return old.Shard == f.Shard && old.Copy == number }); i >= 0 {
			files[i] = f
		}
	}
	for _, r := range m.Ranges {
		if r.Spans[f.Shard].Copy == number {
			r.Spans[f.Shard].Copy = f.Copy
		}
	}

	return m
}
