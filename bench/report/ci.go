package report

import (
	"encoding/xml"
	"fmt"
	"strings"
	"time"

	"tandem/bench/verdict"
)

// JUnitSuites is a file of results as CI systems read it: the JUnit schema of Apache Ant, in a root of suites.
type JUnitSuites struct {
	XMLName xml.Name   `xml:"testsuites"`
	Suite   junitSuite `xml:"testsuite"`
}

// junitSuite is a run. Time is in seconds.
type junitSuite struct {
	Name     string      `xml:"name,attr"`
	Tests    int         `xml:"tests,attr"`
	Failures int         `xml:"failures,attr"`
	Errors   int         `xml:"errors,attr"`
	Skipped  int         `xml:"skipped,attr"`
	Time     string      `xml:"time,attr"`
	Began    string      `xml:"timestamp,attr"`
	Cases    []JUnitCase `xml:"testcase"`
}

// JUnitCase is one thing that was judged. At most one of the three says that it did not pass.
type JUnitCase struct {
	Class   string     `xml:"classname,attr"`
	Name    string     `xml:"name,attr"`
	Failure *junitNote `xml:"failure"`
	Error   *junitNote `xml:"error"`
	Skipped *junitNote `xml:"skipped"`
}

// junitNote says why.
type junitNote struct {
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

// JUnitCases lists what was judged in a run. budget tells whether there was one; err is why there is no report, if
// there is none.
func JUnitCases(r Report, budget bool, err error) []JUnitCase {
	const class = "bench.run"
	if err != nil {
		return []JUnitCase{{Class: class, Name: "the run can be judged", Error: &junitNote{Message: err.Error()}}}
	}
	why := &junitNote{r.Verdict.Summary, strings.Join(r.Verdict.Reasons, "\n")}
	judged := JUnitCase{Class: class, Name: "the run can be judged"}
	right := JUnitCase{Class: class, Name: "the answers are right"}
	switch r.Verdict.Code {
	case verdict.ExitUsage, verdict.ExitLagged:
		judged.Error = why
	case verdict.ExitWrong:
		right.Failure = why
	}
	list := []JUnitCase{judged, right}
	if budget {
		kept := JUnitCase{Class: class, Name: fmt.Sprintf("every request is answered within %v", r.Budget.Budget)}
		if text := fmt.Sprintf("%d of %d requests took longer or failed; the longest took %v", r.Budget.OverBudget,
			r.Budget.Requests, r.Budget.Max.Round(time.Microsecond)); r.Budget.OverBudget > 0 {
			kept.Failure = &junitNote{Message: text}
		}
		list = append(list, kept)
	}
	for _, a := range r.Assertions {
		one := JUnitCase{Class: class, Name: a.Text}
		if !a.Passed {
			one.Failure = &junitNote{Message: "found " + a.Found}
		}
		list = append(list, one)
	}
	for _, what := range r.Skipped {
		list = append(list, JUnitCase{Class: class, Name: what, Skipped: &junitNote{Message: "the target does not have it"}})
	}
	return list
}

// JUnitXML is a file with the results of a run that took so long.
func JUnitXML(name string, cases []JUnitCase, began time.Time, took time.Duration) ([]byte, error) {
	s := junitSuite{Name: name, Tests: len(cases), Time: fmt.Sprintf("%.3f", took.Seconds()),
		Began: began.UTC().Format("2006-01-02T15:04:05"), Cases: cases}
	for _, c := range cases {
		switch {
		case c.Failure != nil:
			s.Failures++
		case c.Error != nil:
			s.Errors++
		case c.Skipped != nil:
			s.Skipped++
		}
	}
	text, err := xml.MarshalIndent(JUnitSuites{Suite: s}, "", "  ")
	return append([]byte(xml.Header), append(text, '\n')...), err
}

// GitHubAnnotation is a verdict as a workflow command of GitHub, which shows it with the run of the workflow.
func GitHubAnnotation(v verdict.Verdict) string {
	level := map[int]string{verdict.ExitPass: "notice", verdict.ExitLagged: "warning"}[v.Code]
	if level == "" {
		level = "error"
	}
	text := strings.Join(append([]string{v.Summary}, v.Reasons...), "\n")
	escaped := strings.NewReplacer("%", "%25", "\r", "%0D", "\n", "%0A").Replace(text)
	return fmt.Sprintf("::%s title=bench::%s", level, escaped)
}
