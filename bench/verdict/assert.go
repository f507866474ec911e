package verdict

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"tandem/bench/limits"
	"tandem/bench/load"
	"tandem/bench/workload"
)

// AssertHelp is what --help says of assertions.
const AssertHelp = "What must hold of the mix, such as 'p99<20ms', 'get.max<=100ms', 'errors<0.1%' or 'rate>=500'; " +
	"can be given several times."

// assertForm is the grammar of an assertion: [OPERATION.]MEASURE COMPARISON VALUE.
var assertForm = regexp.MustCompile(
	`^(?:(create|get|update|delete|count|list)\.)?(p[0-9]+(?:\.[0-9]+)?|mean|max|errors|rate)\s*(<=|>=|<|>)\s*(\S+)$`)

// Assertion is something that must hold of the requests of the run phase.
type Assertion struct {
	Text    string
	Kind    string  // of operation; "" is all
	Measure string  // errors, rate, or one of latency: mean, max, p and a percentile
	At      float64 // which percentile
	Compare string
	Limit   float64 // nanoseconds, errors in a hundred requests, or requests a second
}

// AssertionResult is what came of an assertion.
type AssertionResult struct {
	Text   string `json:"assertion"`
	Found  string `json:"found"`
	Passed bool   `json:"holds"`
}

// ParseAssertions reads assertions.
func ParseAssertions(texts []string) ([]Assertion, error) {
	list := []Assertion{}
	for _, text := range texts {
		refuse := func(what string) ([]Assertion, error) {
			return nil, fmt.Errorf("%w: --assert %q: expected %s", limits.ErrSettings, text, what)
		}
		m := assertForm.FindStringSubmatch(strings.TrimSpace(text))
		if m == nil {
			return refuse("[OPERATION.]MEASURE, one of < <= > >=, and a value, such as get.p99<20ms; " +
				"a measure is p and a percentile, mean, max, errors or rate")
		}
		a, err := Assertion{Text: text, Kind: m[1], Measure: m[2], Compare: m[3]}, error(nil)
		switch a.Measure {
		case "errors":
			number, percent := strings.CutSuffix(m[4], "%")
			if a.Limit, err = strconv.ParseFloat(number, 64); err != nil || !percent || !(a.Limit >= 0 && a.Limit <= 100) {
				return refuse("errors in percent of the requests, such as 0.1%")
			}
		case "rate":
			if a.Limit, err = strconv.ParseFloat(m[4], 64); err != nil || !(a.Limit >= 0 && a.Limit <= limits.MaxRate) {
				return refuse("a rate in requests a second, such as 500")
			}
		default:
			limit, err := time.ParseDuration(m[4])
			if a.Limit = float64(limit); err != nil || limit < 0 {
				return refuse("a time with its unit, such as 20ms")
			}
			percentile, isPercentile := strings.CutPrefix(a.Measure, "p")
			if !isPercentile {
				break
			}
			if a.At, err = strconv.ParseFloat(percentile, 64); err != nil || a.At > 100 {
				return refuse("a percentile of at most 100")
			}
		}
		list = append(list, a)
	}
	return list, nil
}

// Measurement is what assertions are about: the latency from the intended start, in microseconds, and how many requests
// there were.
type Measurement struct {
	Latency          *hdrhistogram.Histogram
	Requests, Failed uint64
}

// MeasureRun adds up the run phase by the kinds of operation; "" is all of them.
func MeasureRun(groups map[load.GroupKey]load.Group) map[string]Measurement {
	all := map[string]Measurement{}
	for key, g := range groups {
		for _, kind := range []string{key.Kind, ""} {
			m, known := all[kind]
			if !known {
				m.Latency = hdrhistogram.New(load.MinLatency, load.MaxLatency, 3)
			}
			if key.Phase != workload.PhaseRun {
				continue
			}
			m.Latency.Merge(g.Intended)
			m.Requests, m.Failed = m.Requests+g.Requests, m.Failed+g.Failed
			all[kind] = m
		}
	}
	return all
}

// CheckAssertions holds assertions against a run phase that took so many seconds. Nothing holds of requests that there
// were none of.
func CheckAssertions(list []Assertion, all map[string]Measurement, seconds float64) []AssertionResult {
	results := []AssertionResult{}
	for _, a := range list {
		m := all[a.Kind]
		if m.Requests == 0 || seconds <= 0 {
			results = append(results, AssertionResult{a.Text, "no such request", false})
			continue
		}
		value, found := 0.0, ""
		switch a.Measure {
		case "errors":
			value = 100 * float64(m.Failed) / float64(m.Requests)
			found = fmt.Sprintf("%.3g%%", value)
		case "rate":
			value = float64(m.Requests-m.Failed) / seconds
			found = fmt.Sprintf("%.1f", value)
		case "mean":
			value = m.Latency.Mean() * float64(time.Microsecond)
		case "max":
			value = float64(load.Microseconds(m.Latency.Max()))
		default:
			value = float64(load.Microseconds(m.Latency.ValueAtPercentile(a.At)))
		}
		if found == "" {
			found = time.Duration(value).Round(time.Microsecond).String()
		}
		holds := map[string]bool{"<": value < a.Limit, "<=": value <= a.Limit, ">": value > a.Limit,
			">=": value >= a.Limit}[a.Compare]
		results = append(results, AssertionResult{a.Text, found, holds})
	}
	return results
}

// WithAssertions returns the verdict of a run with what came of its assertions. Without a budget requests may be late
// and fail as far as the assertions allow it.
func WithAssertions(v Verdict, results []AssertionResult, budget bool) Verdict {
	if v.Code == ExitBudget && !budget {
		v = Verdict{Summary: Summaries[ExitPass], Reasons: []string{}}
	}
	for _, a := range results {
		if a.Passed {
			continue
		}
		if v.Reasons = append(v.Reasons, fmt.Sprintf("%s does not hold: %s", a.Text, a.Found)); v.Code == ExitPass {
			v.Code, v.Summary = ExitAssert, Summaries[ExitAssert]
		}
	}
	return v
}
