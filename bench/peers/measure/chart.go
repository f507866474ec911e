package measure

import (
	"fmt"
	"html"
	"slices"
	"strings"

	"tandem/bench/peers/loop"
)

// The chart has no background. Its colours are mid-tones, which are readable on both white and black.
const (
	textColor     = "#767e89"
	baselineColor = "#2f81f7"
	directColor   = "#2ea043"
	peerColor     = "#a0a7b0"
)

// Sizes in pixels.
const (
	panelWidth  = 320
	labelWidth  = 100
	barsWidth   = 150
	titleHeight = 44
	rowHeight   = 20
	groupGap    = 8

	panelsPerRow = 2
)

// panel is a bar chart with a linear axis from zero.
type panel struct {
	title, unit string
	bars        []bar
	scale       float64 // the value of a bar of full width
}

type bar struct {
	group, system, mark string
	value               Spread
}

// Chart returns an SVG image with a panel for each number of callers and one for each fault.
func Chart(r Report) string {
	var body strings.Builder
	width, height := panelsPerRow*panelWidth, 0
	for row := range slices.Chunk(panels(r), panelsPerRow) {
		top := height
		for i, p := range row {
			drawn, bottom := draw(p)
			fmt.Fprintf(&body, "<g transform=\"translate(%d %d)\">\n%s</g>\n", i*panelWidth, top, drawn)
			height = max(height, top+bottom+groupGap)
		}
	}

	notes := append(setupNotes(r),
		fmt.Sprintf("The servers and the callers share %d cores. Bars show medians; lines show min to max.", r.Setup.Cores))
	if len(r.Failover) > 0 {
		notes = append(notes, timeoutsNote)
	}
	if hasStaleReads(r) {
		notes = append(notes, staleNote)
	}
	for _, note := range notes {
		height += rowHeight
		fmt.Fprintf(&body, "<text x=\"4\" y=\"%d\" font-size=\"12\">%s</text>\n", height-6, note)
	}

	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" role="img" font-family="sans-serif" font-size="13" fill="%[3]s">
<title>Throughput and failover of Tandem and its peers</title>
%[4]s</svg>
`, width, height, textColor, body.String())
}

// panels returns the panels that have data. The throughput panels share a scale, and so do the others.
func panels(r Report) []panel {
	var all []panel

	fastest := 0.0
	for _, t := range r.Throughput {
		fastest = max(fastest, t.Rate.Max)
	}

	for _, callers := range r.Setup.CallerCounts {
		var rates []bar
		for _, t := range rowsWith(r.Throughput, callers) {
			rates = append(rates, bar{t.Operation + "s", t.System.Name, mark(t.System, t.Operation == loop.Read), t.Rate})
		}
		if len(rates) > 0 {
			title := fmt.Sprintf("Throughput, %d callers", callers)
			all = append(all, panel{title, "requests per second; more is better", rates, fastest})
		}
	}

	longest := 0.0
	for _, f := range r.Failover {
		longest = max(longest, f.WriteGap.Max, f.ReadGap.Max)
	}

	titles := map[string]string{Kill: "Leader killed", Pause: "Leader paused"}
	for _, fault := range []string{Kill, Pause} {
		var writes, reads []bar
		for _, f := range r.Failover {
			if f.Fault == fault {
				writes = append(writes, bar{"writes", f.System.Name, "", f.WriteGap})
				reads = append(reads, bar{"reads", f.System.Name, mark(f.System, true), f.ReadGap})
			}
		}
		if len(writes) > 0 {
			all = append(all, panel{titles[fault], "ms without a success; less is better", append(writes, reads...), longest})
		}
	}
	return all
}

// draw returns the elements of a panel, and its height.
func draw(p panel) (string, int) {
	var b strings.Builder
	fmt.Fprintf(&b, "<text x=\"4\" y=\"18\" font-size=\"15\" font-weight=\"bold\">%s</text>\n", p.title)
	fmt.Fprintf(&b, "<text x=\"4\" y=\"36\" font-size=\"12\">%s</text>\n", p.unit)

	pixels := barsWidth / max(p.scale, 1)
	y, group := titleHeight, ""
	for _, row := range p.bars {
		if row.group != group {
			group = row.group
			y += groupGap + rowHeight
			fmt.Fprintf(&b, "<text x=\"4\" y=\"%d\" font-weight=\"bold\">%s</text>\n", y-6, group)
		}

		color := peerColor
		switch row.system {
		case Baseline:
			color = baselineColor
		case Direct:
			color = directColor
		}
		low, high := labelWidth+row.value.Min*pixels, labelWidth+row.value.Max*pixels

		fmt.Fprintf(&b, `<text x="4" y="%d">%s</text>`, y+14, html.EscapeString(row.system))
		fmt.Fprintf(&b, `<rect x="%d" y="%d" width="%.1f" height="14" fill="%s"/>`,
			labelWidth, y+3, max(1, row.value.Median*pixels), color)
		fmt.Fprintf(&b, `<path d="M%.1f %dH%.1f" stroke="%s" stroke-width="2"/>`, low, y+10, high, textColor)
		fmt.Fprintf(&b, "<text x=\"%.1f\" y=\"%d\">%s%s</text>\n", high+6, y+14, withCommas(row.value.Median), row.mark)
		y += rowHeight
	}
	return b.String(), y
}

// withCommas rounds a number and separates its thousands.
func withCommas(v float64) string {
	digits := fmt.Sprintf("%.0f", v)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}
