package proc

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestStalledReaderDoesNotBlock overfills the queue. When the reader resumes, it must get the queued lines in order,
// and then the number of dropped ones.
func TestStalledReaderDoesNotBlock(t *testing.T) {
	const lines = 3 * maxQueueLines
	reader, writer := io.Pipe()
	o := OpenOutput("test", writer)
	for i := range lines {
		fmt.Fprintf(o, "line %d\n", i)
	}
	dropped := o.Dropped()
	if dropped == 0 {
		t.Error("no line is dropped")
	}
	o.Flush(time.Millisecond) // times out
	in := bufio.NewScanner(reader)
	for i := range lines - int(dropped) {
		if want := fmt.Sprintf("line %d", i); !in.Scan() || in.Text() != want {
			t.Fatalf("found %q, expected %q", in.Text(), want)
		}
	}
	if want := fmt.Sprintf("lines=%d", dropped); !in.Scan() || !strings.HasSuffix(in.Text(), want) {
		t.Errorf("found %q, expected %s", in.Text(), want)
	}
	if again := o.Dropped(); again != dropped {
		t.Errorf("%d are dropped, %d were before", again, dropped)
	}
}

// TestClosedReaderDoesNotBlock checks that logging continues after the reader has gone, and that every line is counted
// as dropped.
func TestClosedReaderDoesNotBlock(t *testing.T) {
	reader, writer := io.Pipe()
	reader.Close()
	o := OpenOutput("test", writer)
	for range 5 {
		fmt.Fprintln(o, "a line")
	}
	o.Flush(time.Hour)
	if dropped := o.Dropped(); dropped != 5 {
		t.Errorf("%d are dropped", dropped)
	}
}

func TestFlushWaitsForAllLines(t *testing.T) {
	text := &strings.Builder{}
	o := OpenOutput("test", text)
	for range 100 {
		fmt.Fprint(o, "x")
	}
	o.Flush(time.Hour)
	if text.Len() != 100 {
		t.Errorf("%d of 100 are written", text.Len())
	}
}

func TestPipedIgnoresOnlyBrokenPipe(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGPIPE)
	defer signal.Stop(signals)
	if n, err := (Piped{w}).Write([]byte("help")); n != 4 || err != nil {
		t.Errorf("%d bytes, %v", n, err)
	}
	w.Close()
	if _, err := (Piped{w}).Write([]byte("help")); err == nil {
		t.Error("another error was lost")
	}
}

// texts returns the queued lines in order.
func texts(q queue) string {
	list := []string{}
	for _, l := range q.Lines {
		text := string(l.Text)
		if l.Reports > 0 {
			text = fmt.Sprintf("%d missing", l.Reports)
		}
		list = append(list, text)
	}
	return strings.Join(list, ", ")
}

// TestQueueLineLimit checks that excess lines are counted, and reported at the position of the gap.
func TestQueueLineLimit(t *testing.T) {
	q := queue{}
	for range maxQueueLines + 10 {
		q = enqueue(q, []byte("a"))
	}
	dropped := q.Dropped
	if len(q.Lines) > maxQueueLines || dropped != uint64(maxQueueLines+10-len(q.Lines)) || q.Unreported != dropped {
		t.Fatalf("%d lines wait, %d are dropped, %d missing", len(q.Lines), dropped, q.Unreported)
	}
	for range maxQueueLines - 2 {
		q = dequeue(q, nil)
	}
	q = enqueue(q, []byte("b"))
	if want := fmt.Sprintf("a, %d missing, b", dropped); texts(q) != want || q.Unreported != 0 || q.Dropped != dropped {
		t.Errorf("%s waits, expected %s; %d dropped, %d missing", texts(q), want, q.Dropped, q.Unreported)
	}
}

// TestQueueByteLimit checks the queue's limit in bytes, and that writing a line frees its bytes.
func TestQueueByteLimit(t *testing.T) {
	q := enqueue(queue{}, make([]byte, maxQueueBytes-1))
	if q = enqueue(q, []byte("ab")); len(q.Lines) != 1 || q.Dropped != 1 {
		t.Errorf("%d lines wait, %d are dropped", len(q.Lines), q.Dropped)
	}
	q = dequeue(q, nil)
	if texts(q) != "1 missing" {
		t.Errorf("%s waits", texts(q))
	}
	if q = dequeue(q, nil); len(q.Lines) != 0 || q.Bytes != 0 || q.Unreported != 0 {
		t.Errorf("%s waits, %d bytes, %d missing", texts(q), q.Bytes, q.Unreported)
	}
	if q = enqueue(q, make([]byte, maxQueueBytes+1)); q.Dropped != 2 {
		t.Errorf("a line larger than all that may wait: %d are dropped", q.Dropped)
	}
}

// TestFailedWritesAreCounted checks that a dropped line is counted once, even if the warning about it cannot be written
// either. It also checks that a failed write never queues a warning by itself.
func TestFailedWritesAreCounted(t *testing.T) {
	broken, q := errors.New("broken pipe"), queue{}
	for range 3 {
		q = enqueue(q, []byte("a"))
		for len(q.Lines) > 0 {
			q = dequeue(q, broken)
		}
	}
	if q.Dropped != 3 || q.Unreported != 3 {
		t.Fatalf("%d dropped, %d missing", q.Dropped, q.Unreported)
	}
	if q = enqueue(q, []byte("b")); texts(q) != "3 missing, b" {
		t.Errorf("%s waits", texts(q))
	}
	q = dequeue(q, nil)
	q = dequeue(q, nil)
	if len(q.Lines) != 0 || q.Dropped != 3 || q.Unreported != 0 {
		t.Errorf("%s waits, %d dropped, %d missing", texts(q), q.Dropped, q.Unreported)
	}
}
