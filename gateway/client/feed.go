package client

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"tandem/gateway/api"
)

// defaultStall is how long a feed may send nothing before it fails with ErrStalled. A gateway sends a checkpoint every
// second.
const defaultStall = 5 * time.Second

// OpConnected is the Op of the FeedItem that starts each connection. The client creates this item; it is not a line of
// the feed, and has no Raw.
const OpConnected = "connected"

// ErrGap marks a feed that cannot resume from its token, because events are missing or the token is from another
// cluster. Such an error also matches ErrPermanent.
var ErrGap = errors.New("gap in the feed")

// ErrTruncated means that the HTTP response ended although the feed had not finished, as when a connection breaks.
var ErrTruncated = errors.New("the feed was cut off")

// ErrStalled means that a feed sent nothing for too long.
var ErrStalled = errors.New("the feed stalled")

// FeedQuery selects what a feed delivers. The zero value is a copy of all users that ends once it has caught up.
type FeedQuery struct {
	Since     string        // a checkpoint's token, "now" or "oldest"; "" starts with a copy of all users
	Follow    bool          // continue after catching up
	Partition string        // such as "1/3"; "" for all shards
	OnGap     string        // "fail" or "copy"; "" means "fail"
	Stall     time.Duration // how long the gateway may send nothing; 0 means 5 s
}

// FeedItem is a line of the feed, or the start of a connection (OpConnected).
type FeedItem struct {
	api.FeedLine
	Raw []byte // the line with its newline; valid only until the next item

	Shards      int    // the cluster's number of shards
	Incarnation string // the cluster's permanent id
}

// ReadFeed reads the feed over one connection. It yields an OpConnected item, and then each line. Without q.Follow, the
// sequence ends once the feed has caught up. Any other end is yielded as a final error, including an error line from
// the gateway.
//
// The client's timeout does not apply, and the time that the caller spends on an item does not count toward q.Stall.
func ReadFeed(ctx context.Context, c Client, q FeedQuery) iter.Seq2[FeedItem, error] {
	return func(yield func(FeedItem, error) bool) {
		if err := readFeed(ctx, c, q, func(item FeedItem) bool { return yield(item, nil) }); err != nil {
			yield(FeedItem{}, err)
		}
	}
}

// readFeed passes the items of one connection to deliver. It returns nil at the feed's end, or once deliver returns
// false.
func readFeed(ctx context.Context, c Client, q FeedQuery, deliver func(FeedItem) bool) error {
	if q.Stall <= 0 {
		q.Stall = defaultStall
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(q.Stall, func() { cancel(fmt.Errorf("%w: nothing received for %v", ErrStalled, q.Stall)) })
	defer watchdog.Stop()

	body, item, err := openFeed(ctx, c, q)
	if err != nil {
		return err
	}
	defer body.Close()

	watchdog.Stop()
	if !deliver(item) {
		return nil
	}

	in := bufio.NewReaderSize(watchedReader{body, watchdog, q.Stall}, api.MaxFeedLineBytes)
	for {
		item.Raw, err = in.ReadSlice('\n')
		switch {
		case err == nil:
		case err == io.EOF && len(item.Raw) == 0 && item.CaughtUp && !q.Follow:
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err == bufio.ErrBufferFull:
			return classifiedError{fmt.Errorf("a line of the feed exceeds %d bytes", in.Size()), ErrPermanent}
		default:
			return fmt.Errorf("%w: %v", ErrTruncated, err)
		}

		item.FeedLine, err = api.DecodeFeedLine(item.Raw)
		if err != nil {
			return err
		}
		if item.Op == api.OpError {
			return classifiedError{refusal{status: item.Problem.Status, text: item.Problem.Detail},
				feedClass(item.Problem.Status)}
		}
		if !deliver(item) {
			return nil
		}
	}
}

// openFeed requests the feed, and returns its body and the OpConnected item.
func openFeed(ctx context.Context, c Client, q FeedQuery) (io.ReadCloser, FeedItem, error) {
	query := url.Values{}
	for name, value := range map[string]string{"since": q.Since, "partition": q.Partition, "on_gap": q.OnGap} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if q.Follow {
		query.Set("follow", "true")
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+api.FeedPath+"?"+query.Encode(), nil)
	if err != nil {
		return nil, FeedItem{}, classifiedError{err, ErrPermanent}
	}
	request.Header.Set("Accept-Encoding", "identity") // a proxy that compresses the response would also delay its lines

	transport := c.http.Transport.(gatewayTransport)
	transport.RoundTripper = refusalTransport{transport.RoundTripper}
	sender := http.Client{Transport: transport}

	response, err := sender.Do(request)
	if refused, isRefusal := errors.AsType[refusal](err); isRefusal {
		return nil, FeedItem{}, classifiedError{refused, feedClass(refused.status)}
	}
	// Leave the URL out of the message, because it contains the long resume token.
	if failed, isURL := errors.AsType[*url.Error](err); isURL {
		return nil, FeedItem{}, fmt.Errorf("cannot read the feed at %s (--gateway): %w", request.URL.Host, failed.Err)
	}
	if err != nil {
		return nil, FeedItem{}, err
	}

	shards, _ := strconv.Atoi(response.Header.Get(api.ShardsHeader))
	if response.StatusCode != http.StatusOK || shards <= 0 {
		response.Body.Close()
		return nil, FeedItem{}, classifiedError{fmt.Errorf("%s is not a gateway with a change feed (--gateway): it "+
			"returned %s without the header %s", request.URL.Host, response.Status, api.ShardsHeader), ErrPermanent}
	}

	return response.Body, FeedItem{FeedLine: api.FeedLine{Op: OpConnected}, Shards: shards,
		Incarnation: response.Header.Get(api.IncarnationHeader)}, nil
}

// feedClass returns the class of error for the status with which a feed was rejected or ended.
func feedClass(status int) error {
	switch status {
	case http.StatusGone:
		return errors.Join(ErrGap, ErrPermanent)
	case http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusBadGateway,
		http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return ErrBusy
	}

	return ErrPermanent
}

// watchedReader runs a watchdog timer while it waits in Read.
type watchedReader struct {
	io.Reader
	watchdog *time.Timer
	limit    time.Duration
}

func (r watchedReader) Read(p []byte) (int, error) {
	r.watchdog.Reset(r.limit)
	defer r.watchdog.Stop()

	return r.Reader.Read(p)
}
