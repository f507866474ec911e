package load

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
	"golang.org/x/term"
)

// Progress is a periodic update on a run. The rate and the latencies cover the time since the previous update; the
// counts and Stall cover the current phase.
type Progress struct {
	Phase        string
	At           time.Duration
	Total        uint64
	Rate         float64
	P50, P99     time.Duration
	Max          time.Duration
	Late, Failed uint64
	Stall        time.Duration // the longest stall of this process
	Event        string        // the descriptions of the fault events since the previous update
}

// updatesPerLine is how many progress updates pass between the periodic lines of PlainProgress.
const updatesPerLine = 5

// ChooseProgress returns a function for Job.Show: bars on a terminal, plain lines otherwise, or nothing if quiet.
// totals is the expected number of requests in each phase.
func ChooseProgress(quiet bool, totals map[string]int64) func(updates <-chan Progress) {
	switch {
	case quiet:
		return PlainProgress(io.Discard)
	case term.IsTerminal(int(os.Stderr.Fd())):
		return barProgress(totals)
	}
	return PlainProgress(os.Stderr)
}

// PlainProgress returns a function for Job.Show that prints a line periodically, on an event, and on a new phase.
func PlainProgress(out io.Writer) func(updates <-chan Progress) {
	return func(updates <-chan Progress) {
		received := 0
		phase := ""
		for p := range updates {
			received++
			if received%updatesPerLine == 0 || p.Event != "" || p.Phase != phase {
				at := p.At.Round(time.Second)
				fmt.Fprintf(out, "%6v  %-5s %7d  %s  %s\n", at, p.Phase, p.Total, progressText(p), p.Event)
			}
			phase = p.Phase
		}
	}
}

// barProgress returns a function for Job.Show that draws a bar for each phase, and prints events above the bars.
func barProgress(totals map[string]int64) func(updates <-chan Progress) {
	return func(updates <-chan Progress) {
		bars := mpb.New(mpb.WithWidth(40), mpb.WithOutput(os.Stderr))
		texts := make(chan string, 1) // passes the latest text to mpb's goroutine
		var bar *mpb.Bar
		phase := ""

		for p := range updates {
			if p.Phase == "" {
				continue
			}

			if p.Phase != phase {
				if bar != nil {
					bar.SetTotal(-1, true)
				}
				phase = p.Phase

				name := decor.Name(fmt.Sprintf("%-5s ", phase))
				text := decor.Any(latestText(texts))
				left := mpb.PrependDecorators(name, decor.Percentage())
				bar = bars.AddBar(max(totals[phase], 1), left, mpb.AppendDecorators(text))
			}

			select {
			case <-texts: // discard a text that was never drawn
			default:
			}
			texts <- progressText(p)
			bar.SetCurrent(int64(p.Total))

			if p.Event != "" {
				_, _ = fmt.Fprintf(bars, "%6v  %s\n", p.At.Round(time.Second), p.Event) // progress is best effort
			}
		}

		if bar != nil {
			bar.SetTotal(-1, true)
		}
		bars.Wait()
	}
}

// latestText returns a decorator that shows the last text received. Only one goroutine may call the decorator.
func latestText(texts <-chan string) func(decor.Statistics) string {
	latest := ""
	return func(decor.Statistics) string {
		select {
		case latest = <-texts:
		default:
		}
		return latest
	}
}

// progressText formats the figures of an update.
func progressText(p Progress) string {
	text := fmt.Sprintf("%6.0f/s  p50 %v  p99 %v  max %v  late %d  failed %d",
		p.Rate, RoundDuration(p.P50), RoundDuration(p.P99), RoundDuration(p.Max), p.Late, p.Failed)
	if p.Stall > 0 {
		text += fmt.Sprintf("  generator stall %v", RoundDuration(p.Stall))
	}
	return text
}

// RoundDuration rounds a duration for display.
func RoundDuration(d time.Duration) time.Duration {
	switch {
	case d >= 10*time.Second:
		return d.Round(100 * time.Millisecond)
	case d >= 100*time.Millisecond:
		return d.Round(time.Millisecond)
	}
	return d.Round(10 * time.Microsecond)
}

// Microseconds converts a number of microseconds, the unit of the latency histograms, to a duration.
func Microseconds(n int64) time.Duration { return time.Duration(n) * time.Microsecond }
