package httpload

import (
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"golang.org/x/sys/unix"
)

const (
	batchSize      = 256                   // max events, sends or dials per iteration, so that none starves the others
	connectTimeout = 3 * time.Second       // longest wait for all connections before the load starts anyway
	sweepInterval  = 50 * time.Millisecond // how often timeouts are checked and failed dials retried
	maxLag         = 50 * time.Millisecond // a request that is overdue by more than this is skipped
)

// ErrUnreachable means that no connection could be established.
var ErrUnreachable = errors.New("cannot connect")

// loop is the state of a run. Times are relative to begin, which is reset when the load starts.
type loop struct {
	load  Load
	epoll int
	begin time.Time

	conns    []conn
	idle     []int // stack of indexes of idle connections; takeIdle skips any that have since closed
	undialed []int
	ended    []int // indexes of the connections to be closed at the end of this iteration
	inFlight int
	started  uint64 // the number of requests started so far

	next     uint64        // index of the next request in an open loop's schedule
	finished bool          // no more requests will be sent
	swept    time.Duration // when sweep last ran
	waited   time.Duration // total time blocked in epoll_wait

	// drained is the last time at which epoll had no more events. A response that is read later must have arrived after
	// that time. So drained minus the send time is a lower bound on the server's latency, whatever the generator's
	// delay.
	drained time.Duration

	events []unix.EpollEvent
	buffer []byte
	result Result
}

// Run connects, sends the load, and waits for the outstanding responses. If load.Stop is closed, Run returns early with
// a partial result.
func Run(load Load) (Result, error) {
	runtime.LockOSThread() // so that the thread's CPU time is the generator's
	defer runtime.UnlockOSThread()

	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return Result{}, fmt.Errorf("create epoll instance: %w", err)
	}
	l := newLoop(load, epoll)
	defer closeAll(l)

	loading, measuring := false, false
	var cpu time.Duration

	for !isStopped(l) && !(l.finished && l.inFlight == 0) {
		if err = dialSome(l); err != nil {
			return l.result, err
		}

		ready, polledAt, err := poll(l, loading)
		if err != nil {
			return l.result, err
		}
		for _, event := range ready {
			switch i := int(event.Fd); l.conns[i].state {
			case dialing:
				finishDial(l, i)
			case writing:
				write(l, i)
			default:
				read(l, i)
			}
		}
		if len(ready) < batchSize {
			l.drained = polledAt
		}

		now := time.Since(l.begin)
		if now-l.swept >= sweepInterval {
			sweep(l, now)
		}

		switch {
		case !loading && (len(l.idle) >= load.Connections || now > connectTimeout):
			if len(l.idle) == 0 {
				return l.result, fmt.Errorf("%w to %v: %s", ErrUnreachable, load.Addr, l.result.Failure)
			}
			startLoad(l)
			loading, measuring = true, true
			cpu = threadCPU()
		case measuring && now >= load.Duration:
			l.result.Busy = 1 - l.waited.Seconds()/now.Seconds()
			l.result.CPU = (threadCPU() - cpu).Seconds() / now.Seconds()
			measuring = false
		}

		switch {
		case loading && load.Rate == 0:
			sendOnIdle(l)
		case loading:
			sendDue(l)
		}
		l.finished = l.finished && !measuring

		closeEnded(l)
	}

	return l.result, nil
}

// newLoop returns the state of a run that has no connections yet.
func newLoop(load Load, epoll int) *loop {
	l := &loop{
		load:   load,
		epoll:  epoll,
		begin:  time.Now(),
		conns:  make([]conn, load.Connections),
		events: make([]unix.EpollEvent, batchSize),
		buffer: make([]byte, 64<<10),
	}
	for i := range l.conns {
		l.undialed = append(l.undialed, i)
	}

	l.result.Latency = hdrhistogram.New(1, time.Hour.Microseconds(), 3)
	l.result.Slots = make([]Counts, (load.Duration+load.Tail+SlotWidth-1)/SlotWidth)

	return l
}

// startLoad resets the run's clock, so that the time spent connecting is not measured.
func startLoad(l *loop) {
	l.begin = time.Now()
	l.swept = 0
	l.waited = 0
	l.drained = 0
	l.result.Connected = min(len(l.idle), l.load.Connections)
}

func isStopped(l *loop) bool {
	select {
	case <-l.load.Stop:
		return true
	default:
		return false
	}
}

// threadCPU returns the CPU time that the calling thread has used.
func threadCPU() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // fails only for an unknown clock

	return time.Duration(t.Nano())
}

// poll returns a batch of ready connections, and the time at which it polled. It blocks for up to a millisecond if
// there is nothing else to do.
func poll(l *loop, loading bool) ([]unix.EpollEvent, time.Duration, error) {
	due, more := dueAt(&l.load, l.next)
	polledAt := time.Since(l.begin)
	behind := loading && more && due <= polledAt

	// Poll without blocking first, so that only time spent blocked in the second call counts as idle.
	n, err := unix.EpollWait(l.epoll, l.events, 0)
	if n == 0 && !behind && len(l.undialed) == 0 {
		n, err = unix.EpollWait(l.epoll, l.events, 1)
		l.waited += time.Since(l.begin) - polledAt
	}

	switch {
	case errors.Is(err, unix.EINTR):
		return nil, l.drained, nil
	case err != nil:
		return nil, 0, fmt.Errorf("wait for connections: %w", err)
	}

	return l.events[:n], polledAt, nil
}

// sendOnIdle sends a request on every idle connection. It generates the load when Load.Rate is 0 (a closed loop).
func sendOnIdle(l *loop) {
	now := time.Since(l.begin)
	l.finished = now >= l.load.Duration
	if l.finished {
		return
	}

	for i := takeIdle(l); i >= 0; i = takeIdle(l) {
		l.conns[i].due = now
		write(l, i)
	}
}

// sendDue sends the requests whose scheduled time has come (an open loop). A request that cannot be sent on time is
// counted and dropped, since a queue in the generator would be measured as the server's latency.
func sendDue(l *loop) {
	now := time.Since(l.begin)

	for sent := 0; sent < batchSize; l.next++ {
		due, more := dueAt(&l.load, l.next)
		l.finished = !more
		if l.finished || due > now {
			return
		}

		if now-due > maxLag {
			count(l, due, Counts{Skipped: 1})
			continue
		}

		i := takeIdle(l)
		if i < 0 {
			count(l, due, Counts{Blocked: 1})
			continue
		}

		l.conns[i].due = due
		write(l, i)
		sent++
	}
}

// sweep fails the requests that have timed out, and queues the connections whose dial failed for another attempt.
func sweep(l *loop, now time.Duration) {
	l.swept = now

	for i := range l.conns {
		switch c := &l.conns[i]; {
		case c.state == refused:
			c.state = closed
			l.undialed = append(l.undialed, i)
		case (c.state == writing || c.state == reading) && now-c.sent > l.load.Timeout:
			end(l, i, "timeout")
		}
	}
}
