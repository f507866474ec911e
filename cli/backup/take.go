package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/cli/progress"
	"tandem/client/httpapi"
	"tandem/shard"
)

// ErrIncomplete marks a run that ended early. What it committed is kept, and the next run continues from there.
var ErrIncomplete = errors.New("backup incomplete")

// ErrUnreachable marks a run that never got a response from the feed.
var ErrUnreachable = errors.New("nothing backed up")

// Options configure a run of the backup.
type Options struct {
	Dir      string
	Follow   bool          // continue after catching up, until the context ends
	Interval time.Duration // time between commits
	Wait     time.Duration // how long the gateway or a shard may be unavailable; unlimited with Follow
	Keep     time.Duration // how far back the backup must reach; 0 prunes nothing
}

// Summary is what a run did to a backup.
type Summary struct {
	Copied, Changes int64
	Recopied        []int // the shards that were copied again after a gap
	Renewed, Pruned bool  // whether Options.Keep caused a new copy, and whether it dropped earlier times
	Manifest        manifest.Manifest
}

// run is the state of a feed that is being written to a directory.
type run struct {
	Options
	Summary
	gateway httpapi.Client
	display progress.Display
	dir     *os.Root
	writer  directory.Writer

	connected, caughtUp bool // whether this run has ever connected, and has ever caught up
	failed              bool // a write has failed, so nothing more may be committed
	uncommitted         bool
	committedAt         time.Time // when the last commit ended
	commitTook          time.Duration
	unavailableSince    time.Time

	clock gatewayClock

	renewing bool // another run is taking a new copy for this one
	isNext   bool // this is that other run

	indexes       <-chan indexReply // nil unless a reply is awaited
	askedAt       time.Time
	indexesFailed bool

	erasuresDue    bool                   // the backup has caught up since it last read the erasures
	erasuresRead   map[int]shard.Position // by shard: the last erasure that this run has read
	erasuresFailed bool
	scrub          scrub

	users   uint64       // number of users in the cluster when this run began to copy
	copying map[int]bool // the shards that this run has copied, or is copying
}

// Take brings the backup in a directory up to date, or begins one. It returns when the backup has caught up with the
// cluster or, with Options.Follow, when ctx ends.
func Take(ctx context.Context, gateway httpapi.Client, o Options, display progress.Display) (Summary, error) {
	dir, m, err := directory.OpenToWrite(o.Dir)
	if err != nil {
		return Summary{}, err
	}
	defer dir.Close()

	r := run{Options: o, gateway: gateway, display: display, dir: dir.Root, writer: directory.NewWriter(dir.Root, m),
		committedAt: time.Now()}
	defer directory.CloseWriter(&r.writer)
	defer stopScrub(&r)

	if !needsCopy(&r) {
		_ = directory.RemoveNext(dir.Root) // if this fails, the next run tries again
	}

	if o.Follow {
		r.Wait = 0
		for err == nil {
			if err = read(ctx, &r, func() bool { return r.caughtUp && needsCopy(&r) }); err == nil {
				err = renew(ctx, &r)
			}
		}
	} else if err = read(ctx, &r, nil); err == nil && needsCopy(&r) {
		err = renew(ctx, &r)
	}
	err = outcome(r, err, ctx.Err() != nil)

	if err == nil {
		awaitIndexes(ctx, &r)
		missed := recordErasures(ctx, &r, o.Wait)
		failure := commit(&r, cutoff(&r))
		err = cmp.Or(fail(&r, failure), outcome(r, missed, false))
	}
	if r.connected && !r.failed {
		err = cmp.Or(err, finishScrubs(ctx, &r))
	}
	r.Manifest = r.writer.Manifest

	return r.Summary, err
}

// outcome returns the error of a run, or nil if it succeeded. cause is why the run ended, and stopped is whether it was
// interrupted.
func outcome(r run, cause error, stopped bool) error {
	switch {
	case cause == nil, errors.Is(cause, ErrIncomplete):
		return cause
	case stopped && !(r.caughtUp && r.writer.Manifest.Open):
		return fmt.Errorf("%w: interrupted before the backup had caught up with the cluster", ErrIncomplete)
	case stopped && !r.Follow:
		return fmt.Errorf("%w: interrupted during the new copy for --keep", ErrIncomplete)
	case stopped:
		return nil
	// ErrGap here means that the resume token is from another cluster. Missing events cannot be the cause: with OnGap
	// "copy", the gateway copies their shard again instead of failing.
	case errors.Is(cause, httpapi.ErrGap):
		return fmt.Errorf("%s %w (%s), so the feed responded with 410", r.Dir, ErrOtherCluster,
			r.writer.Manifest.Incarnation)
	case !r.connected && errors.Is(cause, httpapi.ErrPermanent), errors.Is(cause, ErrOtherCluster),
		httpapi.IsDenied(cause):
		return cause
	case !r.connected:
		return fmt.Errorf("%w: %w", ErrUnreachable, cause)
	}

	return fmt.Errorf("%w: %w", ErrIncomplete, cause)
}

// maxSwitchPause is how long the backup's own feed may rest while a new copy catches up for the last time. It is well
// below the 10 s for which nodes keep their writes without event retention.
const maxSwitchPause = 4 * time.Second

// cutoff returns the time before which Options.Keep needs nothing, or the zero time if all is to be kept. It counts
// from the end of the backup, so that an outage prunes nothing, unless the gateway's clock is ahead of ours.
func cutoff(r *run) time.Time {
	ranges := r.writer.Manifest.Ranges
	if r.Keep == 0 || len(ranges) == 0 {
		return time.Time{}
	}

	end := ranges[len(ranges)-1].Until
	if now := time.Now(); now.Before(end) {
		end = now
	}

	return end.Add(-r.Keep)
}

// needsCopy reports whether Options.Keep calls for a new copy.
func needsCopy(r *run) bool { return manifest.NeedsCopy(r.writer.Manifest, cutoff(r)) }

// renew takes a new copy of all users from a second feed, and continues the backup in the files of that copy.
func renew(ctx context.Context, r *run) error {
	dir, m, err := directory.OpenNext(r.dir)
	if err != nil {
		return fail(r, err)
	}
	defer dir.Close()

	next := run{Options: Options{Dir: dir.Name(), Interval: r.Interval, Wait: r.Wait}, gateway: r.gateway,
		display: r.display, dir: dir, writer: directory.NewWriter(dir, m), connected: true, isNext: true}
	defer directory.CloseWriter(&next.writer)

	note(r, "taking a new copy, so that --keep can later prune the present one")
	r.renewing = true
	defer func() { r.renewing = false }()

	var start []manifest.Span
	for isReady := false; !isReady && err == nil; {
		// Let next catch up. Meanwhile r follows its own feed, which could otherwise have a gap.
		beside, stop := context.WithCancel(ctx)
		copied := make(chan error, 1)
		go func() { copied <- read(beside, &next, nil) }()
		err = read(beside, r, func() bool { return len(copied) > 0 })
		stop()
		if err = cmp.Or(err, <-copied); err != nil {
			break
		}

		// Let r catch up, and then next again. The time that r reaches thus lies between two that next has reached, and
		// both can restore it exactly.
		ranges := next.writer.Manifest.Ranges
		start = slices.Clone(ranges[len(ranges)-1].Spans)
		if err = read(ctx, r, nil); err != nil {
			break
		}
		brief, cancel := context.WithTimeout(ctx, maxSwitchPause)
		err = read(brief, &next, nil)

		// Try again if next had a gap, or was too slow.
		isReady = err == nil && len(next.writer.Manifest.Ranges) == len(ranges)
		if !next.failed && brief.Err() != nil && ctx.Err() == nil {
			err = nil
		}
		cancel()
	}
	stopScrub(&next)
	if err == nil {
		err = checkCluster(r, next.writer.Manifest.Incarnation, len(start))
	}
	if err == nil {
		err = fail(r, directory.Continue(&r.writer, next.writer.Manifest, start))
	}

	// Keep an interrupted copy for the next run, unless the disk may be full, or the copy is of no use.
	if err == nil || r.failed || next.failed || errors.Is(err, ErrOtherCluster) || errors.Is(err, httpapi.ErrGap) {
		_ = directory.RemoveNext(r.dir) // if this fails, the next run tries again
	}
	r.erasuresDue = r.erasuresDue || err == nil
	r.Copied += next.Copied
	r.Renewed = r.Renewed || err == nil

	return err
}
