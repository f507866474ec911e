// Package report runs all checks on a run's outcome and renders the result as text, JSON, HTML and JUnit XML.
package report

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"tandem/bench/check"
	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/cli/dev"
)

// Report is the result of a run, as stored in report.json. Durations are in nanoseconds. Points in time are relative
// to the start of the run phase.
type Report struct {
	Title      string               `json:"title"`
	Began      time.Time            `json:"began"`
	Settings   map[string]string    `json:"settings"`
	Indexes    string               `json:"indexes"` // the target's indexes; see load.EnabledIndexes
	Verdict    check.Verdict        `json:"verdict"`
	Budget     check.BudgetStats    `json:"budget"`
	Generator  check.GeneratorStats `json:"generator"`
	Rate       float64              `json:"rate"` // requests per second in the run phase
	Seconds    map[string]float64   `json:"seconds"`
	Operations []Operation          `json:"operations"`
	Width      time.Duration        `json:"width"` // length of a timeline interval
	Timeline   []Interval           `json:"timeline"`
	Curve      []Percentile         `json:"curve"`
	Faults     []Fault              `json:"faults,omitempty"`
	Stalls     []load.Stall         `json:"stalls,omitempty"`
	Histories  check.HistoryResult  `json:"histories"`
	Counts     int                  `json:"countsChecked"`
	ReadBack   string               `json:"readBack,omitempty"`
	Digests    string               `json:"digests,omitempty"` // the comparison of the replicas, as text
	// Skipped lists the checks that were not made, for example because the target lacks a feature.
	Skipped []string `json:"notJudged,omitempty"`
	// Touched[kind][n] is the number of requests of that operation kind that involved n nodes.
	Touched map[string][]uint64 `json:"nodesTouched,omitempty"`
	Knee    []KneeAttempt       `json:"knee,omitempty"`

	Assertions []check.AssertionResult `json:"assertions,omitempty"`
	From       time.Duration           `json:"from"` // start of the run phase, relative to the whole job
	// Histogram holds the latencies of the run phase, measured from each request's scheduled start.
	Histogram *hdrhistogram.Snapshot `json:"-"`

	Replication *load.Replication `json:"replication,omitempty"` // nil if the target reports no replica state
}

// Latency summarizes a latency distribution.
type Latency struct {
	Mean time.Duration `json:"mean"`
	P50  time.Duration `json:"p50"`
	P90  time.Duration `json:"p90"`
	P99  time.Duration `json:"p99"`
	P999 time.Duration `json:"p999"`
	Max  time.Duration `json:"max"`
}

// Operation has the statistics of one operation kind in one phase.
type Operation struct {
	Phase    string            `json:"phase"`
	Kind     string            `json:"operation"`
	Requests uint64            `json:"requests"`
	Failed   uint64            `json:"failed"`
	Intended Latency           `json:"fromIntendedStart"`
	Service  Latency           `json:"fromSend"`
	Outcomes map[string]uint64 `json:"outcomes"`
}

// Interval has the statistics of one slice of the timeline.
type Interval struct {
	At         time.Duration `json:"at"`
	OK         uint64        `json:"ok"`
	Failed     uint64        `json:"failed"`
	OverBudget uint64        `json:"beyond"`
	P50        time.Duration `json:"p50"`
	P99        time.Duration `json:"p99"`
	Max        time.Duration `json:"max"`
}

// Percentile is a point of the percentile curve.
type Percentile struct {
	At       float64       `json:"percentile"`
	Intended time.Duration `json:"fromIntendedStart"`
	Service  time.Duration `json:"fromSend"`
}

// Fault is a fault event and its impact on the responses until the next event.
type Fault struct {
	load.Event
	Gap        time.Duration `json:"gap"`    // longest time without any successful response
	Outage     time.Duration `json:"outage"` // longest time for which some users were unavailable
	Max        time.Duration `json:"max"`    // longest latency of a late or failed request
	OverBudget int           `json:"beyond"` // counted like check.BudgetStats.OverBudget
	Failed     int           `json:"failed"`
}

// KneeAttempt is a short run at one rate, made while searching for the highest sustainable rate.
type KneeAttempt struct {
	Rate             float64       `json:"rate"`
	Achieved         float64       `json:"got"`
	P99              time.Duration `json:"p99"`
	Max              time.Duration `json:"max"`
	Stall            time.Duration `json:"stall"`
	Failure          string        `json:"why,omitempty"` // why the rate is not sustainable; "" if it is
	GeneratorLimited bool          `json:"own,omitempty"` // the generator, not the target, was the limit
	Wrong            string        `json:"wrong,omitempty"`
}

// Publish writes a report to dir as JSON, HTML and a percentile curve, and then prints text. The files come first,
// because stdout may be closed. failed is an earlier error of the caller's, or nil.
//
// If failed is set or a file cannot be written, Publish returns those errors, except that a verdict of ExitWrong takes
// precedence. Otherwise it returns the verdict if the run did not pass, and nil if it did.
func Publish(r Report, dir, text string, failed error) error {
	pagePath := filepath.Join(dir, "report.html")
	page := struct {
		Report
		Charts []Chart
		Pass   bool
	}{r, chartsOf(r), r.Verdict.Code == check.ExitPass}
	failed = errors.Join(failed, WritePage(pagePath, pageTemplate, page))

	curve, err := curveText(r)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "latency.hgrm"), []byte(curve), 0o644)
	}
	failed = errors.Join(failed, err, WriteJSON(filepath.Join(dir, "report.json"), r))

	fmt.Printf("%s\nreports: %s, report.json, latency.hgrm\n", text, pagePath)
	if failed != nil {
		dev.Warn("writing the reports: %v\n", failed)
	}
	return check.ErrorOf(r.Verdict, failed)
}

// WriteJSON writes a report of any kind to path.
func WriteJSON(path string, report any) error {
	text, err := json.MarshalIndent(report, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}

// curveText returns the percentile curve in HdrHistogram's text format, in milliseconds.
func curveText(r Report) (string, error) {
	if r.Histogram == nil {
		return "", nil
	}

	var b strings.Builder
	_, err := hdrhistogram.Import(r.Histogram).PercentilesPrint(&b, 5, 1000)
	return b.String(), err
}

// Read reads the JSON report of an earlier run.
func Read(path string) (Report, error) {
	var old Report
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &old)
	}
	if err == nil && len(old.Operations) == 0 {
		err = fmt.Errorf("%w: it contains no operations", rig.ErrSettings)
	}
	if err != nil {
		return old, fmt.Errorf("read the report %s for comparison: %w", path, err)
	}

	return old, nil
}

// CompareWith compares a run with the earlier report at path. Rates and latencies are shown as ratios of new to old.
func CompareWith(r Report, path string) (string, error) {
	old, err := Read(path)
	if err != nil {
		return "", err
	}

	var b strings.Builder
	fmt.Fprintf(&b, "\ncompared with %s of %s (new : old)\n", path, old.Began.Format("2006-01-02 15:04"))
	fmt.Fprintf(&b, "  %-12s rate %s  over budget %d : %d\n",
		"all", Ratio(r.Rate, old.Rate), r.Budget.OverBudget, old.Budget.OverBudget)

	for _, now := range r.Operations {
		for _, before := range old.Operations {
			if now.Phase != before.Phase || now.Kind != before.Kind {
				continue
			}

			p50 := Ratio(float64(now.Intended.P50), float64(before.Intended.P50))
			p99 := Ratio(float64(now.Intended.P99), float64(before.Intended.P99))
			longest := Ratio(float64(now.Intended.Max), float64(before.Intended.Max))
			fmt.Fprintf(&b, "  %-12s p50 %s  p99 %s  max %s\n", now.Phase+" "+now.Kind, p50, p99, longest)
		}
	}

	return b.String(), nil
}

// Ratio formats a/b, or a dash if b is zero.
func Ratio(a, b float64) string {
	if b == 0 {
		return "–"
	}

	return fmt.Sprintf("%.2f", a/b)
}
