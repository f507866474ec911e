package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"time"

	"tandem/gateway/api"
)

// minPatience is the least time that an attempt gets, which exceeds a failover on a quiet machine.
const minPatience = 300 * time.Millisecond

var errSilent = fmt.Errorf("the attempt timed out: %w", context.DeadlineExceeded)

// attempt is one transmission of a request.
type attempt struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	began  time.Time
	pool   *http.Transport

	timeout, watcher *time.Timer   // either may be nil
	isHasty          bool          // timeout is shortened until the response begins
	limit            time.Duration // the timeout, unless it is shortened, or the request may scan
	connections      int
}

// begin chooses the gateway of a call's next attempt, and starts the timers. The caller must call finish.
func begin(k *call) *attempt {
	k.Client.gateway = choose(k.Client.gateways, k.tried)
	c := k.Client

	a := &attempt{began: time.Now(), pool: c.transport.latest.Load().trust.pool}
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { a.connections++ }}
	a.ctx, a.cancel = context.WithCancelCause(httptrace.WithClientTrace(c.ctx, trace))

	// Probes do not find a single dead connection, or a hung gateway behind a proxy. So leave time for a second try.
	a.limit = c.timeout
	if k.wasSilent || !isRepeatable(&k.request) { // cutting this one short too would only lose a late response
		a.limit = max(c.timeout, c.lateTimeout)
	}
	limit, quiet := a.limit, quietStream
	isFirst := k.rounds == 0 && len(k.tried) == 0
	if k.mayScan && limit > 0 {
		limit = c.timeout + ScanTimeout(c.ctx)
	} else if deadline, ok := c.ctx.Deadline(); ok && isFirst && isRepeatable(&k.request) && !k.once {
		limit = min(limit, max(deadline.Sub(a.began)/2, minPatience))
	}
	if limit > 0 {
		a.timeout = time.AfterFunc(limit, func() { a.cancel(errSilent) })
		a.isHasty, quiet = limit < a.limit, quietRequest
	}
	if len(c.gateways) > 1 && isRepeatable(&k.request) {
		a.watcher = startWatch(a.ctx, a.cancel, c, quiet)
	}

	return a
}

// startWatch runs watch for a request that takes longer than quiet.
func startWatch(ctx context.Context, cancel context.CancelCauseFunc, c Client, quiet time.Duration) *time.Timer {
	return time.AfterFunc(quiet, func() { go watch(ctx, cancel, c, quiet) })
}

// finish takes the results of open, reads the response, and keeps its stamp. An error may leave a partial reply.
func finish(k *call, a *attempt, response *http.Response, err error) (got reply, _ error) {
	failed, _ := errors.AsType[failure](err)
	fresh := failed.stamp

	if err == nil {
		if a.isHasty {
			a.timeout.Reset(a.limit - time.Since(a.began))
		}
		got.header, fresh = response.Header, response.Header.Get(api.StampHeader)
		got.body, err = io.ReadAll(io.LimitReader(response.Body, maxPageBytes))
		response.Body.Close()
		if err != nil && a.ctx.Err() != nil {
			err = context.Cause(a.ctx)
		}
	}
	k.wasSilent = k.wasSilent || errors.Is(err, errSilent)
	if fresh != "" || (err == nil && k.stamp == api.NoStamp) {
		k.Client.stamp.Store(&stamp{fresh, a.began})
	}

	for _, timer := range []*time.Timer{a.timeout, a.watcher} {
		if timer != nil {
			timer.Stop()
		}
	}
	a.cancel(nil)

	return got, err
}

// learn records what an attempt that ended with err says about its gateway.
func learn(c Client, a *attempt, err error) {
	failed, _ := errors.AsType[failure](err)
	isLong := err != nil && time.Since(a.began) > quietRequest

	switch s := severityOf(err); {
	case failed.unsent, failed.problem.Code == api.CodeStaleStamp:
	case s == healthy:
		acquit(c.gateway)
	case isLong || !errors.Is(c.ctx.Err(), context.Canceled):
		blame(c.gateway, s)
	}

	if isLong && !isHeardSince(c.gateway, a.began) {
		abandon(c.transport, a.pool)
	}
}

// wasSent reports whether an attempt may have left this process. An application's own transport need not say.
func wasSent(c Client, a *attempt) bool {
	return a.connections > 0 || c.transport.hooks.Transport != nil
}

// wasRepeated reports whether net/http has tried another connection after one broke. It then reports only how the last
// one fared.
func wasRepeated(a *attempt, err error) bool {
	failed, _ := errors.AsType[failure](err)
	return a.connections > 1 || (a.connections == 1 && failed.unconnected)
}
