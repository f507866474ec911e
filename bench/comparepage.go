package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"os"
	"path/filepath"

	"tandem/bench/chart"
	"tandem/bench/report"
)

// comparisonText is the page of a comparison; it refers to nothing outside of it.
//
//go:embed compare.html.tmpl
var comparisonText string

// comparisonCharts are the percentile curves of both, and their latency and throughput over time: in turn, as they were
// loaded.
func comparisonCharts(both []contender, whole [2]report.Report) []chart.Chart {
	limit := float64(both[0].turns[0].report.Budget.Budget) / 1e6
	curve := report.CurveChart("Percentiles of the latency from the intended start (log)", limit)
	late := chart.Chart{Title: "Latency over time, p99 (log)", Unit: " ms", Log: true, Limit: limit}
	flow := chart.Chart{Title: "Answers a second, over time"}
	for i, one := range both {
		class := []string{"a", "c"}[i]
		curve.Series = append(curve.Series, report.CurveLine(chart.Series{Name: fmt.Sprint(i + 1), Class: class},
			whole[i].Curve,
			func(p report.Percentile) float64 { return float64(p.Intended) / 1e6 }))
		for _, t := range one.turns {
			p99, good := chart.Series{Class: class}, chart.Series{Class: class}
			for _, m := range t.report.Timeline {
				at := (t.at + m.At).Seconds()
				p99.X, p99.Y = append(p99.X, at), append(p99.Y, float64(m.P99)/1e6)
				good.X, good.Y = append(good.X, at), append(good.Y, float64(m.OK)/t.report.Width.Seconds())
				late.To = max(late.To, at)
			}
			late.Series, flow.Series = append(late.Series, p99), append(flow.Series, good)
		}
	}
	late.Ticks, flow.To = chart.TimeTicks(late.To), late.To
	flow.Ticks = late.Ticks
	return []chart.Chart{curve, late, flow}
}

// writeComparison writes the page.
func writeComparison(r comparing) comparing {
	drawn := []template.HTML{}
	for _, c := range comparisonCharts(r.both, r.whole) {
		drawn = append(drawn, chart.Draw(c))
	}
	t, err := template.New("comparison").Parse(comparisonText)
	if err == nil {
		_, err = t.New("style").Parse(report.StyleTemplate)
	}
	var page bytes.Buffer
	if err == nil {
		err = t.Execute(&page, map[string]any{"Both": r.both, "Rows": r.rows, "Charts": drawn, "Began": r.began,
			"Mix": titleOf(r.c.Mix, r.c.Rate, nil), "Rounds": r.c.Rounds, "Duration": r.c.Duration})
	}
	path := filepath.Join(r.c.Out, "compare.html")
	if err == nil {
		err = os.WriteFile(path, page.Bytes(), 0o644)
	}
	fmt.Printf("report: %s\n", path)
	r.err = err
	return r
}
