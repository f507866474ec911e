package proc

import (
	"bufio"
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
