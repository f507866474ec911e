package report

import (
	"bytes"
	_ "embed"
	"html/template"
	"math"
	"time"

	"tandem/bench/chart"
	"tandem/bench/load"
	"tandem/bench/verdict"
	"tandem/bench/workload"
)

// pageText is the page of a report; it refers to nothing outside of it.
//
//go:embed report.html.tmpl
var pageText string

// StyleTemplate is how all pages look: a template of its own.
//
//go:embed style.html.tmpl
var StyleTemplate string

// secondsOf is a time on the axis.
func secondsOf(d time.Duration) float64 { return d.Seconds() }

// mostNines is where the axis of percentiles ends, in nines.
const mostNines = 5.2

// CurveChart is a chart for percentile curves, without any; limit is in ms.
func CurveChart(title string, limit float64) chart.Chart {
	return chart.Chart{Title: title, Unit: " ms", Log: true, To: mostNines, Limit: limit,
		Ticks: []chart.Tick{{At: 0, Text: "0 %"}, {At: 0.30103, Text: "50 %"}, {At: 1, Text: "90 %"},
			{At: 2, Text: "99 %"}, {At: 3, Text: "99.9 %"}, {At: 4, Text: "99.99 %"},
			{At: 5, Text: "99.999 %"}}}
}

// CurveLine draws what a curve has at each percentile as a line.
func CurveLine(line chart.Series, curve []Percentile, of func(Percentile) float64) chart.Series {
	for _, p := range curve {
		at := -math.Log10(max(1e-9, 1-p.At/100)) // nines
		line.X, line.Y = append(line.X, min(mostNines, at)), append(line.Y, of(p))
	}
	return line
}

// chartsOf are the charts of latency and throughput over time, and the percentile curve.
func chartsOf(r Report) []chart.Chart {
	if len(r.Timeline) == 0 {
		return nil
	}
	length := max(r.Seconds[workload.PhaseRun], secondsOf(r.Timeline[len(r.Timeline)-1].At))
	width := max(secondsOf(r.Width), 1e-3)
	latency := chart.Chart{Title: "Latency from the intended start, over time (log)", Unit: " ms", Log: true, To: length,
		Limit: float64(r.Budget.Budget) / 1e6, Ticks: chart.TimeTicks(length)}
	flow := chart.Chart{Title: "Requests a second, over time", To: length, Ticks: latency.Ticks}
	top, p99, p50 := chart.Series{Name: "longest", Class: "a"}, chart.Series{Name: "p99", Class: "b"},
		chart.Series{Name: "median", Class: "c"}
	good, failed := chart.Series{Name: "answered", Class: "c"}, chart.Series{Name: "failed", Class: "a"}
	for _, m := range r.Timeline {
		at := secondsOf(m.At)
		top.X, top.Y = append(top.X, at), append(top.Y, float64(m.Max)/1e6)
		p99.X, p99.Y = append(p99.X, at), append(p99.Y, float64(m.P99)/1e6)
		p50.X, p50.Y = append(p50.X, at), append(p50.Y, float64(m.P50)/1e6)
		good.X, good.Y = append(good.X, at), append(good.Y, float64(m.OK)/width)
		failed.X, failed.Y = append(failed.X, at), append(failed.Y, float64(m.Failed)/width)
	}
	for _, f := range r.Faults {
		latency.Marks = append(latency.Marks, chart.Tick{At: secondsOf(f.At), Text: f.Text})
	}
	for _, s := range r.Stalls {
		latency.Bands = append(latency.Bands, [2]float64{secondsOf(s.From - r.From), secondsOf(s.To - r.From)})
	}
	latency.Series, flow.Series, flow.Marks = []chart.Series{p50, p99, top}, []chart.Series{good, failed}, latency.Marks
	curve := CurveChart("Percentiles of the latency (log)", latency.Limit)
	intended := func(p Percentile) float64 { return float64(p.Intended) / 1e6 }
	service := func(p Percentile) float64 { return float64(p.Service) / 1e6 }
	curve.Series = []chart.Series{CurveLine(chart.Series{Name: "intended start", Class: "a"}, r.Curve, intended),
		CurveLine(chart.Series{Name: "send", Class: "b"}, r.Curve, service)}
	return []chart.Chart{latency, flow, curve}
}

// pageOf is a report as one page that needs nothing else.
func pageOf(r Report) (string, error) {
	t, err := template.New("report").Funcs(template.FuncMap{"ms": Millis, "short": load.RoundDuration}).Parse(pageText)
	if err == nil {
		_, err = t.New("style").Parse(StyleTemplate)
	}
	if err != nil {
		return "", err
	}
	drawn := []template.HTML{}
	for _, c := range chartsOf(r) {
		drawn = append(drawn, chart.Draw(c))
	}
	var b bytes.Buffer
	err = t.Execute(&b, struct {
		Report
		Charts []template.HTML
		Pass   bool
	}{r, drawn, r.Verdict.Code == verdict.ExitPass})
	return b.String(), err
}
