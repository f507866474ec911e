package backup

import (
	"errors"
	"time"

	"github.com/cespare/xxhash/v2"

	"tandem/gateway/backup/directory"
	"tandem/gateway/backup/manifest"
	"tandem/gateway/backup/shardfile"
	"tandem/shard"
)

// A shard is folded in parts of about PartBytes of lines each. Every part of a shard needs an open file, so beyond
// maxParts the parts grow instead.
const (
	PartBytes = 16 << 20
	maxParts  = 1024
)

// Plan says which lines of a backup give the state to restore.
type Plan struct {
	Dir     string
	Range   manifest.Range
	At      time.Time // later events are left out; zero for the end of Range
	Running bool      // a backup is running in Dir
	Sources []Source  // by shard
}

// Source is the file from which a shard is restored, and the number of parts in which it is folded.
type Source struct {
	File  manifest.File
	Parts int
}

// PartID identifies a set of user ids that is folded together.
type PartID struct{ Shard, Part int }

// Prepare chooses the state at a time, or the latest one for the zero time, and checks every file that it needs.
func Prepare(dir string, at time.Time, partBytes int64) (Plan, error) {
	running := directory.IsLocked(dir)
	m, err := directory.Read(dir)
	if err != nil {
		return Plan{}, err
	}

	chosen, err := manifest.RangeAt(m, at)
	if err != nil {
		return Plan{}, err
	}

	// The end of a growing backup cannot be found again, but resuming must. So use the last moment whose events are
	// all there; those of the final millisecond may not be.
	if at.IsZero() && running {
		at = chosen.Until.Add(-time.Millisecond)
		if at.Before(chosen.From) {
			at = chosen.From
		}
	}

	plan := Plan{Dir: dir, Range: chosen, At: at, Running: running}
	for s, span := range chosen.Spans {
		f := manifest.FileOf(m, s, span.Copy)
		parts := min(f.TextBytes/partBytes+1, maxParts)
		plan.Sources = append(plan.Sources, Source{f, int(parts)})
		err = errors.Join(err, shardfile.Check(dir, f))
	}

	return plan, err
}

// PartOf returns the part that a user id belongs to. The shard depends on the hash's high bits, and the part on its low
// ones.
func PartOf(plan Plan, id string) PartID {
	s, _ := shard.ShardOf(shard.Layout{Shards: len(plan.Sources)}, id)

	return PartID{s, int(xxhash.Sum64String(id) % uint64(plan.Sources[s].Parts))}
}
