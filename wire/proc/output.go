package proc

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"sync/atomic"
	"syscall"
	"time"
)

// Output is a log writer that never blocks on the log's reader. A line that cannot be queued or written is dropped and
// counted, and the count is logged once writes succeed again. The zero value discards everything without counting.
type Output struct {
	program     string
	lines       chan []byte
	jsonReports chan bool               // sets whether the warning about dropped lines is in JSON
	dropCounts  chan chan<- uint64      // requests for the number of dropped lines
	flushes     chan chan<- struct{}    // requests from Flush; runQueue closes each once the queue is empty
	format      *atomic.Pointer[string] // "text" or "json"
	level       *slog.LevelVar          // minimum level to log
}

// Start returns the program's Output, which writes to standard error. The Output also becomes the destination of the
// default slog and log loggers, which libraries use.
func Start(program string) Output {
	ignoreWriteSignals()

	o := OpenOutput(program, os.Stderr)
	slog.SetDefault(slog.New(newHandler(o)))
	return o
}

// SetReports sets the format, "text" or "json", of the warning about dropped lines.
func SetReports(o Output, format string) { o.jsonReports <- format == "json" }

// OpenOutput starts an Output that passes each line to w in a separate Write call.
func OpenOutput(program string, w io.Writer) Output {
	o := Output{
		program:     program,
		lines:       make(chan []byte),
		jsonReports: make(chan bool),
		dropCounts:  make(chan chan<- uint64),
		flushes:     make(chan chan<- struct{}),
		format:      &atomic.Pointer[string]{},
		level:       &slog.LevelVar{},
	}
	format := "text"
	o.format.Store(&format)

	writes := make(chan []byte)
	results := make(chan error)
	go writeLines(w, writes, results)
	go runQueue(o, writes, results)
	return o
}

// ignoreWriteSignals keeps a write to standard error from killing or stopping the process. SIGPIPE is raised when the
// reader has gone (see os/signal), and SIGTTOU when a background process writes to a terminal that forbids it. SIGPIPE
// is caught instead of ignored, because child processes inherit ignored signals.
func ignoreWriteSignals() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	signal.Ignore(syscall.SIGTTOU)
}

// Piped is a writer whose reader may exit early, as head(1) does.
type Piped struct{ To io.Writer }

// Write writes to p.To and treats a broken pipe as success.
func (p Piped) Write(text []byte) (int, error) {
	n, err := p.To.Write(text)
	if errors.Is(err, syscall.EPIPE) {
		return len(text), nil
	}
	return n, err
}

// Write queues a copy of one line. It never fails.
func (o Output) Write(text []byte) (int, error) {
	if o.lines != nil {
		o.lines <- slices.Clone(text) // runQueue is always ready to receive
	}
	return len(text), nil
}

// Dropped returns the total number of dropped lines.
func (o Output) Dropped() uint64 {
	if o.dropCounts == nil {
		return 0
	}

	reply := make(chan uint64, 1)
	o.dropCounts <- reply
	return <-reply
}

// Flush waits until all queued lines are written or the timeout expires.
func (o Output) Flush(timeout time.Duration) {
	if o.flushes == nil {
		return
	}

	done := make(chan struct{})
	o.flushes <- done

	select {
	case <-done:
	case <-time.After(timeout):
	}
}

// runQueue is the loop that owns the queue. It leaves all I/O to writeLines, so it never blocks.
func runQueue(o Output, writes chan<- []byte, results <-chan error) {
	var q queue
	var flushes []chan<- struct{}

	for {
		if len(q.Lines) == 0 {
			for _, done := range flushes {
				close(done)
			}
			flushes = nil
		}

		// A nil channel disables the send below.
		var writer chan<- []byte
		var next []byte
		if len(q.Lines) > 0 && !q.Writing {
			writer = writes
			next = q.Lines[0].Text
		}

		select {
		case text := <-o.lines:
			q = enqueue(q, text)
		case writer <- next:
			q.Writing = true
		case err := <-results:
			q = dequeue(q, err)
		case isJSON := <-o.jsonReports:
			q.JSON = isJSON
		case reply := <-o.dropCounts:
			reply <- q.Dropped
		case done := <-o.flushes:
			flushes = append(flushes, done)
		}
	}
}

// writeLines writes each line and sends back the result. A write may block forever.
func writeLines(w io.Writer, writes <-chan []byte, results chan<- error) {
	for text := range writes {
		_, err := w.Write(text)
		results <- err
	}
}
