package httpapi

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"tandem/wire/api"
)

// defaultStall is how long a feed may send nothing before it fails with ErrStalled. A gateway sends a checkpoint about
// twice a second.
const defaultStall = 5 * time.Second

// ErrTruncated means that the HTTP response ended although the feed had not finished, as when a connection breaks.
var ErrTruncated = errors.New("the feed was cut off")

// ErrStalled means that a feed sent nothing for too long.
var ErrStalled = errors.New("the feed stalled")

// errReopen means that a batch must be read again on a new connection: so that the same attributes are private in all
// its lines, or because it lacks private attributes that the client wants.
var errReopen = errors.New("the private attributes have changed")

// Line is a line of the feed.
type Line struct {
	api.FeedLine
	Raw []byte // the line with its newline
}

// Batch is the lines between two checkpoints, or else the news that a connection broke. It shares no memory with
// other batches.
type Batch struct {
	Lines      []Line // may include kinds that a later release adds; empty in a heartbeat
	Checkpoint Line   // its token resumes the feed after Lines

	Shards      int    // the cluster's number of shards
	Incarnation string // the cluster's permanent id
	First       bool   // the batch is the first of its connection

	Private []string // the keys of the private attributes, which the users lack unless the client is WithPrivate

	// Broken is why a connection broke or could not be made. Follow will try again. If Broken is set, no other field is
	// but Notice.
	Broken error

	// Notice is a message for the user about an outage or its end, or "". The same one comes at most once a minute.
	Notice string
}

// ShardState is what a batch says about a shard.
type ShardState int

// The states. In all but the first, the gateway has just read the shard from a node.
const (
	ShardUnavailable ShardState = iota // the batch is a mere heartbeat: the shard may have any number of further writes
	ShardCopying                       // its copy is not complete
	ShardBehind                        // more writes may be waiting
	ShardCurrent                       // every write that was acknowledged before Checkpoint.Time has been delivered
)

// StateOf returns the state of a shard in the feed's partition.
func (b Batch) StateOf(shard int) ShardState {
	switch at := b.Checkpoint; {
	case b.Broken != nil, slices.Contains(at.Unavailable, shard):
		return ShardUnavailable
	case at.CaughtUp, slices.Contains(at.Current, shard):
		return ShardCurrent
	case slices.Contains(at.Copying, shard):
		return ShardCopying
	}

	return ShardBehind
}

// connection is one response of the feed.
type connection struct {
	in          *bufio.Reader // nil if the connection is not open
	shards      int
	incarnation string
	close       func()

	begun    bool     // a line has been read
	private  []string // the keys of the private attributes
	included bool     // the users have those attributes
}

// feedURL returns the path and query of a request for the feed.
func feedURL(c Client, q FeedQuery) string {
	query := url.Values{"follow": {strconv.FormatBool(q.Follow)}} // a gateway requires some parameter of the feed
	for name, value := range map[string]string{"since": q.Since, "partition": q.Partition, "on_gap": q.OnGap} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if c.private {
		query.Set("include", "private")
	}

	return api.FeedPath + "?" + query.Encode()
}

// connect requests the feed. The client's timeout does not apply, and only the time spent waiting for the gateway
// counts toward q.Stall.
func connect(ctx context.Context, c Client, q FeedQuery) (connection, error) {
	ctx, err := withToken(ctx, c.gateway)
	if err != nil {
		return connection{}, err
	}

	// The request ends if the gateway falls behind another, or sends nothing for too long.
	ctx, cancel := context.WithCancelCause(ctx)
	if len(c.gateways) > 1 {
		startWatch(ctx, cancel, c, quietStream)
	}
	stall := cmp.Or(q.Stall, defaultStall)
	watchdog := time.AfterFunc(stall, func() { cancel(fmt.Errorf("%w: nothing received for %v", ErrStalled, stall)) })
	defer watchdog.Stop()

	response, err := open(ctx, c, request{method: http.MethodGet, path: feedURL(c, q), endless: true})
	if err != nil {
		cancel(nil)
		return connection{}, err
	}

	// The headers must show a feed, and that of the right cluster.
	conn := connection{incarnation: response.Header.Get(api.IncarnationHeader), close: func() {
		cancel(nil)
		response.Body.Close()
	}}
	conn.shards, _ = strconv.Atoi(response.Header.Get(api.ShardsHeader))
	if conn.shards <= 0 {
		conn.close()
		return connection{}, failure{permanent: true, error: flagErrorf("%s is not a gateway with a change feed "+
			"(--gateway): it returned %s without the header %s", response.Request.URL.Host, response.Status,
			api.ShardsHeader)}
	}
	if q.Cluster != "" && q.Cluster != conn.incarnation {
		conn.close()
		return connection{}, failure{status: http.StatusGone, byGateway: true,
			error: fmt.Errorf("the gateway serves the cluster %s", conn.incarnation)}
	}
	body := watchedReader{ctx: ctx, from: c.gateway, body: response.Body, watchdog: watchdog, limit: stall}
	conn.in = bufio.NewReaderSize(body, api.MaxFeedLineBytes)

	return conn, nil
}

// readBatch reads up to the next checkpoint. It reserves room for the expected number of lines.
func readBatch(conn *connection, expected int) (Batch, error) {
	batch := Batch{Lines: make([]Line, 0, expected), Shards: conn.shards, Incarnation: conn.incarnation}

	for size := 0; size < maxPageBytes; {
		raw, err := conn.in.ReadSlice('\n')
		if err == bufio.ErrBufferFull {
			return Batch{}, failure{permanent: true, error: fmt.Errorf("a line of the feed exceeds %d bytes", len(raw))}
		}
		if err != nil {
			return Batch{}, err
		}

		line, err := api.DecodeFeedLine(raw)
		isFirst := !conn.begun
		conn.begun = true
		isKnownShard := line.Shard >= 0 && line.Shard < conn.shards

		switch {
		case err != nil:
			return Batch{}, err
		case line.Op == api.OpPrivate && isFirst:
			conn.private, conn.included = line.Keys, line.Included
			continue
		case line.Op == api.OpPrivate:
			return Batch{}, errReopen
		case line.Op == api.OpError:
			return Batch{}, failure{error: errors.New(line.Problem.Detail), status: line.Problem.Status, byGateway: true,
				problem: Problem{Detail: line.Problem.Detail, Code: line.Problem.Code}}
		case !isKnownShard, line.Op == api.OpCheckpoint && line.Token == "":
			return Batch{}, fmt.Errorf("malformed line in the feed: %.80q", raw)
		case line.Op == api.OpCheckpoint:
			batch.Checkpoint = Line{FeedLine: line, Raw: bytes.Clone(raw)}
			batch.Private = conn.private
			return batch, nil
		}

		batch.Lines = append(batch.Lines, Line{FeedLine: line, Raw: bytes.Clone(raw)})
		size += len(raw)
	}

	return Batch{}, failure{permanent: true, error: fmt.Errorf("the feed has no checkpoint in %d MiB", maxPageBytes>>20)}
}

// watchedReader reads a feed, and runs a watchdog timer while it waits. It has no EOF, because only a checkpoint can
// say that a feed is complete.
type watchedReader struct {
	ctx      context.Context // the watchdog cancels it
	from     gateway
	body     io.Reader
	watchdog *time.Timer
	limit    time.Duration
}

func (r watchedReader) Read(p []byte) (int, error) {
	r.watchdog.Reset(r.limit)
	n, err := r.body.Read(p)
	r.watchdog.Stop()
	if n > 0 {
		hear(r.from)
	}

	if network, ok := errors.AsType[*net.OpError](err); ok {
		err = network.Err // without the local port, a repeated failure has the same text
	}
	if err != nil {
		err = cmp.Or(context.Cause(r.ctx), fmt.Errorf("%w: %v", ErrTruncated, err))
	}

	return n, err
}
