package measure

import (
	"strings"
	"testing"

	"tandem/bench/peers/loop"
	"tandem/bench/peers/system"
)

// exporter is a cluster whose export is a shell command, and whose other jobs do nothing.
type exporter struct {
	system.Cluster
	script string
}

func (exporter) Servers() []int { return nil }

func (e exporter) Tools() system.Tools {
	return system.Tools{Export: system.Commands{{"sh", "-c", e.script}}}
}

func TestAFailedJobHasNoTime(t *testing.T) {
	for script, want := range map[string]string{
		"echo refused; exit 2":                "status 2: refused",
		"true":                                "no such file",
		"sed 1d import.ndjson >export.ndjson": "accounts differ",
		"sed s/totp/other/ import.ndjson >export.ndjson": "accounts differ",
	} {
		t.Run(script, func(t *testing.T) {
			t.Parallel()
			samples, err := Jobs(t.Context(), exporter{script: script}, Load{Users: 3}, t.TempDir())
			if len(samples) > 0 || err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, %v, want %q", samples, err, want)
			}
		})
	}
}

func TestJobsShowTimesAndTheirRatio(t *testing.T) {
	r := NewReport(Setup{Systems: []SystemInfo{{Name: Baseline}, {Name: "postgres"}}}, []loop.Sample{
		{System: Baseline, Operation: importJob, Callers: 1, Rate: 0.5},
		{System: "postgres", Operation: importJob, Callers: 1, Rate: 0.25},
	}, nil)

	text := strings.Join(strings.Fields(Text(r)), " ")
	if want := "import tandem 2000 2000–2000 import postgres 4000 4000–4000 2.00"; !strings.Contains(text, want) {
		t.Errorf("%q is missing from %s", want, text)
	}
}
