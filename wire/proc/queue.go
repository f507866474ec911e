package proc

import (
	"bytes"
	"log/slog"
)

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
