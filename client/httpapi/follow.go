package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"time"
)

const (
	// Follow pauses each time that it has tried all gateways. The pause doubles from minPause to maxPause.
	minPause = 50 * time.Millisecond
	maxPause = time.Second

	// rejectionGrace is how long a gateway may reject a feed that has worked before. That leaves time for a gateway to
	// load its tokens, or for a rotated token to reach its file, but does not hide one that has expired.
	rejectionGrace = time.Minute

	quietOutage   = 2 * time.Second // how long shards may be unavailable without a notice; a failover takes less
	reminderEvery = time.Minute     // how often the notice about a lasting outage is repeated
)

// FeedQuery selects what a feed delivers, and when its reader gives up. The zero value is a copy of all users that ends
// once it has caught up.
type FeedQuery struct {
	Since     string // a checkpoint's token, "now" or "oldest"; "" starts with a copy of all users
	Follow    bool   // continue after catching up
	Partition string // such as "1/3"; "" for all shards
	OnGap     string // "fail" or "copy"; "" means "fail"
	Cluster   string // if not "", a feed of a cluster with another id (Batch.Incarnation) ends with ErrGap

	Stall    time.Duration // how long the gateway may send nothing; 0 means 5 s
	Patience time.Duration // the reconnect timeout: how long to keep reconnecting without progress; 0 means forever

	// Proven says that these settings have worked before, so a failure of the first connection is judged like any
	// later.
	Proven bool

	// Persist also retries permanent failures of the first connection, and rejections however long they last. Only a
	// gap, or a gateway that finds the token in Since invalid, still ends the feed.
	Persist bool
}

// Follow reads the feed in whole batches, and yields no line twice. After a failure it yields a batch with Broken set,
// and resumes from the last checkpoint at the next of the gateways. Without q.Follow, it ends after the batch that has
// caught up. Any other end is yielded as an error:
//
//   - ctx has ended, or q.Patience has run out;
//   - the feed has a gap (ErrGap);
//   - before the first batch, a failure is permanent (ErrPermanent) and no other gateway helps;
//   - later, the gateway itself has kept rejecting the request for a minute. Whatever a proxy responds is retried.
func Follow(ctx context.Context, gateways []Client, q FeedQuery) iter.Seq2[Batch, error] {
	return func(yield func(Batch, error) bool) {
		f := follower{query: q, pause: minPause, noticed: map[string]time.Time{}}
		var conn connection
		defer func() { hangUp(&conn) }()

		// Ask for private attributes only once there are some. Until then, any token and any gateway's release will do.
		c := join(gateways)
		wantsPrivate := c.private
		c.private = false

		var tried []*health   // the gateways that have failed since the last pause
		var movedAt time.Time // when the connection was made, or last had news from a node
		lastLines := 0        // the size of the last batch, as an estimate of the next

		for ctx.Err() == nil {
			// Read a batch, on a new connection if none is open.
			var batch Batch
			var err error
			isFirst := conn.in == nil
			if isFirst {
				c.gateway = choose(c.gateways, tried)
				conn, err = connect(ctx, c, f.query)
			}
			if err == nil {
				batch, err = readBatch(&conn, lastLines)
			}

			// Read it again if it lacks private attributes that are wanted, or if those have changed within it.
			switch lacksPrivate := wantsPrivate && len(batch.Private) > 0 && !conn.included; {
			case lacksPrivate && c.private:
				err = failure{permanent: true, error: errors.New("include=private does not reach the gateway")}
			case lacksPrivate, errors.Is(err, errReopen):
				c.private = c.private || lacksPrivate
				hangUp(&conn)
				continue
			}

			// Leave a gateway that has sent only heartbeats for long, because another may reach the nodes.
			if isFirst || !isHeartbeat(batch, f.query.Since) {
				movedAt = time.Now()
			} else if len(c.gateways) > 1 && time.Since(movedAt) > quietOutage {
				err = errCutOff
			}

			// Deliver the batch.
			if err == nil {
				acquit(c.gateway)
				lastLines = len(batch.Lines)
				batch.First = isFirst
				batch.Notice = advance(&f, batch, time.Now())
				isLast := batch.Checkpoint.CaughtUp && !q.Follow
				if !yield(batch, nil) || isLast {
					return
				}
				continue
			}

			// The connection has failed. End the feed, or report the failure and go on to the next gateway.
			hangUp(&conn)
			if ctx.Err() != nil {
				break
			}
			tried = append(tried, c.health)
			verdict := severityOf(err)
			if verdict != healthy {
				blame(c.gateway, verdict)
			}
			f.mayBeLocal = verdict != healthy && len(tried) < len(c.gateways)
			if final := judge(&f, err, time.Now()); final != nil {
				yield(Batch{}, final)
				return
			}
			if !yield(Batch{Broken: err, Notice: notice(&f, err.Error()+"; retrying", time.Now())}, nil) {
				return
			}

			if len(tried) >= len(c.gateways) {
				tried = nil
				backOff(ctx, &f)
			}
		}

		yield(Batch{}, context.Cause(ctx))
	}
}

// backOff pauses until the next round of the gateways, or until ctx ends. It doubles the next pause.
func backOff(ctx context.Context, f *follower) {
	select {
	case <-time.After(f.pause):
	case <-ctx.Done():
	}
	f.pause = min(2*f.pause, maxPause)
}

var errCutOff = failure{error: errors.New("the gateway reaches none of the feed's shards"),
	status: http.StatusServiceUnavailable, byGateway: true}

// isHeartbeat reports whether a batch that follows the token since shows no contact with any node.
func isHeartbeat(batch Batch, since string) bool {
	at := batch.Checkpoint
	return len(at.Unavailable) > 0 && len(at.Current) == 0 && at.Token == since
}

// hangUp closes a connection, if it is open.
func hangUp(conn *connection) {
	if conn.in != nil {
		conn.close()
	}
	*conn = connection{}
}

// follower is what Follow remembers across connections. A time is zero unless its trouble lasts.
type follower struct {
	query      FeedQuery     // Since is the last batch's token
	connected  bool          // a batch has arrived
	mayBeLocal bool          // a gateway that has not been tried yet may not have the last failure
	pause      time.Duration // the next pause between two rounds of the gateways

	failingSince     time.Time // the first failure since the last progress
	rejectedSince    time.Time // the first of the gateway's consecutive rejections
	unavailableSince time.Time // the first of the consecutive checkpoints with unavailable shards

	noticed map[string]time.Time // when each notice about the current outage was given
}

// advance records a batch, and returns its notice.
func advance(f *follower, batch Batch, now time.Time) string {
	at := batch.Checkpoint

	// A feed that must finish makes no progress while a shard is unavailable, whatever the others deliver. For one that
	// follows, a connection that lasts is enough.
	moved := at.Token != f.query.Since
	staysConnected := f.query.Follow && (moved || !batch.First)
	nearsEnd := moved && len(at.Unavailable) == 0
	if at.CaughtUp || staysConnected || nearsEnd {
		f.failingSince = time.Time{}
		f.pause = minPause
	}
	f.query.Since = at.Token
	f.connected = true
	f.rejectedSince = time.Time{}

	if len(at.Unavailable) > 0 {
		f.unavailableSince = cmp.Or(f.unavailableSince, now)
		if now.Sub(f.unavailableSince) <= quietOutage {
			return ""
		}
		return notice(f, fmt.Sprintf("shards %v are unavailable; waiting", at.Unavailable), now)
	}

	f.unavailableSince = time.Time{}
	if len(f.noticed) == 0 || !f.failingSince.IsZero() {
		return ""
	}
	clear(f.noticed)

	return "the feed has resumed"
}

// judge records a failure. It returns the error that ends the feed, or nil if another attempt may succeed.
func judge(f *follower, err error, now time.Time) error {
	failed, _ := errors.AsType[failure](err)
	isPermanent := errors.Is(err, ErrPermanent)
	isRejection := isPermanent && failed.byGateway

	f.failingSince = cmp.Or(f.failingSince, now)
	if isRejection {
		f.rejectedSince = cmp.Or(f.rejectedSince, now)
	} else {
		f.rejectedSince = time.Time{}
	}

	q := f.query
	isBadRequest := isRejection && failed.status == http.StatusBadRequest
	hasNeverWorked := !f.connected && !q.Proven

	// The cases above q.Persist end even a feed that persists.
	switch {
	case errors.Is(err, ErrGap):
		return err
	case isBadRequest && !f.connected && q.Since != "": // the token in Since is invalid
		return err
	case q.Patience > 0 && now.Sub(f.failingSince) > q.Patience:
		return fmt.Errorf("giving up after %v: %w", q.Patience, err)
	case q.Persist:
		return nil
	case isPermanent && hasNeverWorked && !f.mayBeLocal: // the settings are wrong
		return err
	case isRejection && now.Sub(f.rejectedSince) > rejectionGrace:
		return fmt.Errorf("giving up after %v: %w", rejectionGrace, err)
	}

	return nil
}

// notice returns text, or "" if the user has recently been told so.
func notice(f *follower, text string, now time.Time) string {
	maps.DeleteFunc(f.noticed, func(_ string, at time.Time) bool { return now.Sub(at) >= reminderEvery })
	if _, isRecent := f.noticed[text]; isRecent {
		return ""
	}
	f.noticed[text] = now

	return text
}
