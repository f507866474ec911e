package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/cli/progress"
)

// maxScrubPause is how long a feed rests for a scrub that has just begun. A longer one goes on beside the feed.
const maxScrubPause = time.Second

// scrub is a call of directory.Scrub in the background. It serves all erasures that were committed before it began.
type scrub struct {
	results chan []directory.Scrubbed // nil unless one is running
	cancel  context.CancelFunc
	began   time.Time

	notBefore time.Time // when a follower may begin the next
	failure   error     // of the last one, unless it was only a damaged file
}

// startScrub begins to scrub the files that need it, unless a scrub is running. All lines must be committed.
func startScrub(r *run) {
	m := &r.writer.Manifest
	files := slices.DeleteFunc(manifest.Unscrubbed(*m), func(f manifest.File) bool { return f.Tried })
	if r.scrub.results != nil || len(files) == 0 {
		return
	}
	for _, f := range files {
		f.Tried = true
		*m = manifest.Replace(*m, f.Copy, f)
	}

	ctx, cancel := context.WithCancel(context.Background())
	results := make(chan []directory.Scrubbed, 1)
	dir, erased := r.dir, maps.Clone(m.Erased)
	go func() { results <- directory.Scrub(ctx, dir, files, erased) }()
	r.scrub = scrub{results: results, cancel: cancel, began: time.Now(), failure: r.scrub.failure}
}

// awaitScrub installs the files of the running scrub, if that ends before ctx, and reports whether it has installed
// any. All lines must be committed, and a commit must follow.
func awaitScrub(ctx context.Context, r *run) (installed bool) {
	if r.scrub.results == nil {
		return false
	}

	var results []directory.Scrubbed
	select {
	case results = <-r.scrub.results:
	case <-ctx.Done():
		return false
	}
	r.scrub.cancel()
	directory.Install(&r.writer, results)
	r.uncommitted = true

	var failure error
	for _, result := range results {
		f := manifest.FileOf(r.writer.Manifest, result.Old.Shard, result.Old.Copy)
		switch _, err := r.dir.Stat(f.Name()); {
		case result.Err == nil:
			installed = true
		case !errors.Is(result.Err, manifest.ErrCorrupt):
			failure = fmt.Errorf("cannot remove the values of erased users from the files: %w", result.Err)
			f.Tried = false
			r.writer.Manifest = manifest.Replace(r.writer.Manifest, f.Copy, f)
		case !errors.Is(err, os.ErrNotExist): // a rewrite would destroy what may yet be salvaged or repaired
			progress.Note(r.display, fmt.Sprintf("warning: %v; it may keep values of erased users until you replace it "+
				"with an intact copy, or delete it and lose the times that need it", result.Err))
		}
	}

	// Resting leaves the machine to others, and lets erasures gather.
	rest := time.Since(r.scrub.began)
	if failure != nil {
		rest *= 10
	}
	if failure != nil && r.scrub.failure == nil && r.Follow {
		progress.Note(r.display, "warning: "+failure.Error())
	}
	r.scrub = scrub{notBefore: time.Now().Add(rest), failure: failure}

	return installed
}

// stopScrub abandons the running scrub, if there is one.
func stopScrub(r *run) {
	if r.scrub.results != nil {
		r.scrub.cancel()
		<-r.scrub.results
		r.scrub.results = nil
		directory.Discard(r.dir)
	}
}

// readerPatience is how long a run that has finished waits for the readers of the files that it has replaced.
const readerPatience = 2 * time.Second

// finishScrubs removes the erased values that a run has left in its files. All lines must be committed.
func finishScrubs(ctx context.Context, r *run) error {
	if r.Follow { // it was told to stop
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), maxScrubPause)
		defer cancel()
	}

	// Each round deletes files, which may make room for those that did not fit.
	for installed := true; installed; {
		startScrub(r)
		installed = awaitScrub(ctx, r)
		if err := commit(r, cutoff(r)); err != nil {
			return fail(r, err)
		}
	}

	isRead := len(r.writer.Manifest.Erased) > 0 && !directory.IsTidy(&r.writer)
	for end := time.Now().Add(readerPatience); isRead && time.Now().Before(end); {
		time.Sleep(readerPatience / 20)
		isRead, _ = directory.Trim(r.dir) // if this fails, the next run trims
	}

	const remains = "values of erased users may stay in the files until the next run"
	switch {
	case isRead:
		note(r, "warning: a restore or verify is reading the backup, so "+remains)
	case r.scrub.results != nil && r.Follow:
		note(r, "warning: "+remains)
	}
	switch {
	case r.Follow:
		return nil
	case r.scrub.results != nil:
		return fmt.Errorf("%w: interrupted, so %s", ErrIncomplete, remains)
	}

	return fail(r, r.scrub.failure)
}
