// Package progress shows how far a long command has come: as a bar on a terminal, and otherwise as a line every few
// seconds.
package progress

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
	"golang.org/x/term"
)

const (
	lineInterval = 2 * time.Second
	barWidth     = 30
)

// Update is the progress of one phase of a command, such as copying. A phase ends when the display gets an Update with
// a different Phase, or the zero Update.
type Update struct {
	Phase, Unit string
	Done, Total int64 // Total may be an estimate, or 0 if it is unknown
	Resumed     int64 // the part of Done that an earlier run did, which does not count toward the rate
}

// Display shows progress and notes, from its own goroutine. Until Stop, nothing else may write to its output.
type Display struct {
	messages chan message
	stopped  chan struct{}
}

// message is a line to print if note is set, and otherwise a progress update.
type message struct {
	Update
	note string
}

// Start starts a display on log.
func Start(log io.Writer) Display {
	d := Display{make(chan message, 64), make(chan struct{})}
	if file, isFile := log.(*os.File); isFile && term.IsTerminal(int(file.Fd())) {
		go drawBars(d, log)
	} else {
		go printLines(d, log)
	}

	return d
}

// Set reports progress.
func Set(d Display, u Update) { d.messages <- message{Update: u} }

// Note prints a line. It may quote a file or a server, so it is made Printable.
func Note(d Display, text string) { d.messages <- message{note: Printable(text)} }

// Notes adapts a Display to io.Writer. Each write must be one line, which is printed as by Note.
type Notes Display

func (n Notes) Write(line []byte) (int, error) {
	Note(Display(n), strings.TrimSuffix(string(line), "\n"))

	return len(line), nil
}

// Stop ends the display, and returns when everything has been printed.
func Stop(d Display) {
	close(d.messages)
	<-d.stopped
}

// printLines prints each note, and a progress line at most once per lineInterval.
func printLines(d Display, log io.Writer) {
	defer close(d.stopped)

	var phase string
	var began, printed time.Time
	for m := range d.messages {
		switch {
		case m.note != "":
			fmt.Fprintln(log, m.note)
		case m.Phase != phase:
			phase = m.Phase
			began, printed = time.Now(), time.Now()
		case phase != "" && time.Since(printed) >= lineInterval:
			fmt.Fprintf(log, "%s: %s\n", phase, Describe(m.Update, time.Since(began)))
			printed = time.Now()
		}
	}
}

// drawBars draws a bar for the current phase, and prints notes above it.
func drawBars(d Display, log io.Writer) {
	defer close(d.stopped)

	var bars *mpb.Progress
	var bar *mpb.Bar
	var phase string
	end := func() {
		if phase != "" {
			bar.Abort(true) // remove the bar; the command prints a summary instead
			bars.Wait()
		}
	}
	defer end()

	for m := range d.messages {
		switch {
		case m.note != "" && phase != "":
			fmt.Fprintln(bars, m.note)
			continue
		case m.note != "":
			fmt.Fprintln(log, m.note)
			continue
		case m.Phase != phase:
			end()
			phase = m.Phase
			if phase != "" {
				bars = mpb.New(mpb.WithOutput(log), mpb.WithWidth(barWidth))
				bar = addBar(bars, m.Update)
			}
		}

		if phase != "" {
			bar.SetTotal(m.Total, false)
			bar.SetCurrent(m.Done)
		}
	}
}

// addBar adds the bar of a phase. It passes a total of 0, because mpb would otherwise end the bar on reaching the
// total, which may be only an estimate.
func addBar(bars *mpb.Progress, u Update) *mpb.Bar {
	began := time.Now()
	text := decor.Any(func(s decor.Statistics) string {
		return Describe(Update{Unit: u.Unit, Done: s.Current, Total: s.Total}, time.Since(began))
	})

	return bars.AddBar(0, mpb.PrependDecorators(decor.Name(u.Phase)), mpb.AppendDecorators(text))
}

// Describe returns the count, the rate and, if the total is known, the remaining time.
func Describe(u Update, elapsed time.Duration) string {
	done := u.Done - u.Resumed
	rate := float64(done) / max(elapsed.Seconds(), 0.001)
	if u.Done == 1 && u.Total <= 1 {
		u.Unit = strings.TrimSuffix(u.Unit, "s")
	}
	if u.Total < u.Done || done == 0 {
		return fmt.Sprintf("%d %s, %.0f/s", u.Done, u.Unit, rate)
	}

	return fmt.Sprintf("%d of %d %s, %.0f/s, %s", u.Done, u.Total, u.Unit, rate, TimeLeft(done, u.Total-u.Done, elapsed))
}

// TimeLeft estimates how long the remaining work takes, such as "1m5s left". done must be positive.
func TimeLeft(done, remaining int64, elapsed time.Duration) string {
	left := time.Duration(float64(elapsed) * float64(max(remaining, 0)) / float64(done))

	return left.Round(time.Second).String() + " left"
}

// Printable replaces the characters that a terminal would act on or hide, such as ESC, line breaks and direction
// overrides, with escapes. It keeps the zero-width joiner and non-joiner, which emoji and several scripts need.
func Printable(text string) string {
	var shown strings.Builder

	for _, r := range text {
		if strconv.IsGraphic(r) || r == '\u200c' || r == '\u200d' {
			shown.WriteRune(r)
		} else {
			shown.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}

	return shown.String()
}
