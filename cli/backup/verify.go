package backup

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/cli/progress"
	"tandem/shard"
	"tandem/wire/api"
)

// Report is the result of verifying a backup.
type Report struct {
	Manifest     manifest.Manifest
	Files        int
	Lines, Bytes int64
	Problems     []error          // one for each file that cannot be used
	Intact       []manifest.Range // the times that can be restored despite the Problems
}

// Verify reads every file of a backup, and checks its length, checksum and lines. A backup may be running meanwhile.
func Verify(dir *os.Root, display progress.Display) (Report, error) {
	m, err := directory.Read(dir)
	if err != nil {
		return Report{}, err
	}

	report := Report{Manifest: m, Intact: slices.Clone(m.Ranges)}
	files := slices.DeleteFunc(manifest.Files(m), func(f manifest.File) bool { return f.Lines == 0 })
	update := progress.Update{Phase: "verifying", Unit: "lines"}
	for _, f := range files {
		update.Total += f.Lines
	}

	for _, f := range files {
		progress.Set(display, update)
		update.Done += f.Lines

		err := directory.CheckFile(dir, f)
		failedCheck := err != nil
		if !failedCheck {
			err = checkLines(dir, f, len(m.Current))
		}

		switch {
		case err == nil:
			report.Files++
			report.Lines += f.Lines
			report.Bytes += f.Bytes
		case !errors.Is(err, manifest.ErrPruned):
			report.Problems = append(report.Problems, err)
			for i, r := range report.Intact {
				if r.Spans[f.Shard].Copy != f.Copy {
					continue
				}
				report.Intact[i].Until = time.Time{}
				if failedCheck {
					report.Intact[i].Until = assess(dir, f, r, err).Until
				}
			}
			report.Intact = slices.DeleteFunc(report.Intact, func(r manifest.Range) bool { return r.Until.IsZero() })
		}
	}
	progress.Set(display, update)

	return report, nil
}

// checkLines checks that a file has only users of its shard, and that its events are in the order of the log.
func checkLines(dir *os.Root, f manifest.File, shards int) error {
	var last api.FeedLine
	number := 0

	for line, err := range directory.Lines(dir, f, f.Lines) {
		if err != nil {
			return err
		}
		number++

		home, _ := shard.ShardOf(shard.Layout{Shards: shards}, line.User.ID)
		_, err = createdOf(line.Meta)
		switch {
		case err != nil:
		case line.Shard != f.Shard || home != f.Shard:
			err = errors.New("the user on this line does not belong to the file's shard")
		case line.Op == api.OpCopy:
			continue
		case line.Op != api.OpCreate && line.Op != api.OpUpdate && line.Op != api.OpDelete:
			err = fmt.Errorf("the line has the unknown operation %q", line.Op)
		case line.LSN <= last.LSN || line.Epoch < last.Epoch:
			err = fmt.Errorf("out of order: the change at epoch %d, LSN %d follows the one at epoch %d, LSN %d",
				line.Epoch, line.LSN, last.Epoch, last.LSN)
		}
		if err != nil {
			return directory.Corrupt(dir, f, fmt.Errorf("line %d: %w", number, err))
		}
		last = line
	}

	return nil
}

// Damage says what is left of a corrupt file, and what that means for one of its ranges.
type Damage struct {
	Cause      error
	Head, Tail directory.Run // the intact lines before and after the damage

	Whole   bool      // Head has all lines of the range
	Until   time.Time // the shard can be restored exactly from the range's start to this time; zero if not at all
	Affects bool      // the state of a Plan needs lost lines
}

// assess examines a file that has failed its check.
func assess(dir *os.Root, f manifest.File, r manifest.Range, cause error) Damage {
	span := r.Spans[f.Shard]
	d := Damage{Cause: cause}
	d.Head, d.Tail = directory.Salvage(dir, f)

	var read int64
	until := r.From
	for line, err := range directory.LinesOf(dir, f, d.Head) {
		if err != nil || line.Shard != f.Shard { // this is not the file that the backup wrote
			return Damage{Cause: cause}
		}

		// A replay ends at the first later event, so an intact event vouches for every time before its own.
		read++
		if before := line.Time.Add(-time.Millisecond); read > span.First && before.After(until) {
			until = before
		}
	}

	d.Whole = read >= span.Last
	switch {
	case read < span.First:
	case d.Whole || until.After(r.Until):
		d.Until = r.Until
	default:
		d.Until = until
	}

	return d
}

// DescribeDamage returns a line that names a damaged source's file, its lost lines, and the times that they affect.
func DescribeDamage(source Source) string {
	d, f := source.Damage, source.File
	text := fmt.Sprintf("%v; shard %d has lost lines %d to %d of %d", d.Cause, f.Shard, d.Head.Lines+1,
		f.Lines-d.Tail.Lines, f.Lines)

	switch {
	case !d.Affects:
		return text + ", which are later than the chosen time"
	case d.Until.IsZero():
		return text + ", which every time of this period needs"
	}

	return text + ", and is intact up to " + manifest.FormatTime(d.Until)
}
