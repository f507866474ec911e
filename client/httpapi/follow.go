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

	// Persist also retries permanent failures of the first connection, and rejections however long they last. The
	// feed still ends at a gap, if a gateway finds the token in Since invalid, and when Patience runs out.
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
		f := follower{client: join(gateways), query: q, pause: minPause, noticed: map[string]time.Time{}}
		defer hangUp(&f.conn)

		for ctx.Err() == nil {
			// Read a batch, on a new connection if none is open.
			var batch Batch
			var err error
			isFirst := f.conn.in == nil
			if isFirst {
				f.conn, err = connect(ctx, nextClient(&f), f.query)
			}
			if err == nil {
				batch, err = readBatch(&f.conn, f.lastLines)
			}
			if err == nil {
				batch.First = isFirst
				err = checkBatch(&f, batch, time.Now())
			}

			// Deliver it.
			if err == nil {
				acquit(f.client.gateway)
				batch.Notice = advance(&f, batch, time.Now())
				isLast := batch.Checkpoint.CaughtUp && !q.Follow
				if !yield(batch, nil) || isLast {
					return
				}
				continue
			}

			// Any error ends the connection, but these two are no failure of the gateway.
			hangUp(&f.conn)
			if errors.Is(err, errReopen) || ctx.Err() != nil {
				continue
			}

			// End the feed, or report the failure and go on to the next gateway.
			leaveGateway(&f, err)
			if final := judge(&f, err, time.Now()); final != nil {
				yield(Batch{}, final)
				return
			}
			if !yield(Batch{Broken: err, Notice: notice(&f, err.Error()+"; retrying", time.Now())}, nil) {
				return
			}
			if len(f.tried) >= len(f.client.gateways) {
				endRound(ctx, &f)
			}
		}

		yield(Batch{}, context.Cause(ctx))
	}
}

// follower is the state of Follow.
type follower struct {
	client Client    // its gateway is that of the latest connection
	query  FeedQuery // Since is the last batch's token

	// asksPrivate means that requests ask for the private attributes. Even for a client that wants them, it is set only
	// once the feed has shown that there are some. Until then, any token will do.
	asksPrivate bool

	conn      connection
	connected bool      // a batch has been delivered, on this connection or an earlier one
	newsAt    time.Time // when conn had its first batch, or the last one that was no heartbeat
	lastLines int       // the size of the last batch, as an estimate of the next

	// A round tries each gateway once, and ends with a pause.
	tried      []*health     // the gateways that have failed in this round
	mayBeLocal bool          // a gateway that has not been tried yet may not have the last failure
	pause      time.Duration // how long the next pause lasts

	// The current outage. A time is zero unless its trouble lasts.
	failingSince     time.Time            // the first failure since the last progress
	rejectedSince    time.Time            // the first of the gateway's consecutive rejections
	unavailableSince time.Time            // the first of the consecutive checkpoints with unavailable shards
	noticed          map[string]time.Time // when each notice was given
}

// nextClient chooses the gateway for the next connection, and returns the client that makes its request.
func nextClient(f *follower) Client {
	f.client.gateway = choose(f.client.gateways, f.tried)
	c := f.client
	c.private = f.asksPrivate

	return c
}

// checkBatch returns why a batch must not be delivered, or nil. It also records what the batch shows: that requests
// must ask for private attributes, or that the gateway has news from a node.
func checkBatch(f *follower, batch Batch, now time.Time) error {
	lacksPrivate := f.client.private && len(batch.Private) > 0 && !f.conn.included

	switch {
	case lacksPrivate && f.asksPrivate:
		return failure{permanent: true, error: errors.New("include=private does not reach the gateway")}
	case lacksPrivate:
		f.asksPrivate = true
		return errReopen
	case batch.First || !isHeartbeat(batch, f.query.Since):
		f.newsAt = now
	case len(f.client.gateways) > 1 && now.Sub(f.newsAt) > quietOutage: // another gateway may reach the nodes
		return errCutOff
	}

	return nil
}

// errCutOff means that a gateway has sent only heartbeats for longer than quietOutage.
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

// leaveGateway records that the current gateway has failed in this round, and blames it unless any other would have
// given the same response.
func leaveGateway(f *follower, err error) {
	f.tried = append(f.tried, f.client.health)
	verdict := severityOf(err)
	if verdict != healthy {
		blame(f.client.gateway, verdict)
	}
	f.mayBeLocal = verdict != healthy && len(f.tried) < len(f.client.gateways)
}

// endRound pauses until the next round of the gateways, or until ctx ends. It doubles the next pause.
func endRound(ctx context.Context, f *follower) {
	select {
	case <-time.After(f.pause):
	case <-ctx.Done():
	}
	f.tried = nil
	f.pause = min(2*f.pause, maxPause)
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
	f.lastLines = len(batch.Lines)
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
