package proc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"tandem/internal/host"
	"tandem/internal/ndjson"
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

	// Both receive the signals of Stops. Nobody reads stopSeen, so StartAnew also finds one that is being handled.
	stops, stopSeen chan os.Signal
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
		stops:       make(chan os.Signal, 1),
		stopSeen:    make(chan os.Signal, 1),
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

	host.Await(done, timeout)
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

// LogSettings are the logging flags.
type LogSettings struct {
	LogFormat string `name:"log-format" help:"Log format: text or json." default:"text" enum:"text,json"`
	LogLevel  string `name:"log-level" help:"Minimum level to log: debug, info, warn or error." default:"info" enum:"debug,info,warn,error"`
}

// SetLog changes the log format and level, including for loggers that already exist.
func SetLog(o Output, s LogSettings) {
	_ = o.level.UnmarshalText([]byte(s.LogLevel)) // the flag's enum allows only valid levels
	o.format.Store(&s.LogFormat)
	SetReports(o, s.LogFormat)
}

// handler is a slog.Handler whose format can change at run time.
type handler struct {
	format     *atomic.Pointer[string]
	text, json slog.Handler
}

func newHandler(o Output) slog.Handler {
	options := &slog.HandlerOptions{Level: o.level}
	return handler{o.format, slog.NewTextHandler(o, options), slog.NewJSONHandler(ndjson.Writer{To: o}, options)}
}

// Enabled implements slog.Handler.
func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.text.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, record slog.Record) error {
	if *h.format.Load() == "json" {
		return h.json.Handle(ctx, record)
	}
	return h.text.Handle(ctx, record)
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.format, h.text.WithAttrs(attrs), h.json.WithAttrs(attrs)}
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.format, h.text.WithGroup(name), h.json.WithGroup(name)}
}

// Limits of the log queue. Tandem logs little, so they are reached only when the log's reader has stalled.
const (
	maxQueueLines = 4096
	maxQueueBytes = 1 << 20
)

// line is a queued log line.
type line struct {
	Text    []byte
	Reports uint64 // the number of dropped lines that this line warns about; 0 for an ordinary line
}

// queue holds the log lines that are waiting to be written.
type queue struct {
	Lines      []line
	Bytes      int
	Writing    bool   // Lines[0] is being written
	Unreported uint64 // number of dropped lines that no warning has reported yet
	Dropped    uint64 // total dropped lines
	JSON       bool   // format the warnings as JSON
}

// enqueue adds a line, preceded by a warning if earlier lines were dropped. If there is no room, it drops the line.
func enqueue(q queue, text []byte) queue {
	warning := dropWarning(q)
	if len(q.Lines)+2 > maxQueueLines || q.Bytes+len(warning.Text)+len(text) > maxQueueBytes {
		q.Unreported++
		q.Dropped++
		return q
	}

	if q.Unreported > 0 {
		q.Lines = append(q.Lines, warning)
		q.Bytes += len(warning.Text)
		q.Unreported = 0
	}

	q.Lines = append(q.Lines, line{Text: text})
	q.Bytes += len(text)
	return q
}

// dequeue removes the first line, whose write returned err. When a successful write empties the queue, it adds a
// warning about any dropped lines.
func dequeue(q queue, err error) queue {
	first := q.Lines[0]
	q.Lines[0] = line{} // release the text, since the backing array lives on
	q.Lines = q.Lines[1:]
	q.Bytes -= len(first.Text)
	q.Writing = false

	switch {
	case err != nil && first.Reports > 0:
		q.Unreported += first.Reports
	case err != nil:
		q.Unreported++
		q.Dropped++
	case q.Unreported > 0 && len(q.Lines) == 0:
		warning := dropWarning(q)
		q.Lines = []line{warning}
		q.Bytes = len(warning.Text)
		q.Unreported = 0
	}
	return q
}

// dropWarning returns the warning about unreported dropped lines, or an empty line if there are none.
func dropWarning(q queue) line {
	if q.Unreported == 0 {
		return line{}
	}

	var text bytes.Buffer
	var handler slog.Handler = slog.NewTextHandler(&text, nil)
	if q.JSON {
		handler = slog.NewJSONHandler(&text, nil)
	}

	slog.New(handler).Warn("dropped log lines that could not be written", "lines", q.Unreported)
	return line{Text: text.Bytes(), Reports: q.Unreported}
}
