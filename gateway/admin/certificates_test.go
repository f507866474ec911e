package admin

import (
	"slices"
	"testing"
	"time"

	"tandem/wire/api"
	"tandem/wire/textapi"
)

func TestExpiryIsAHintAndThenTheFirstProblem(t *testing.T) {
	type dates = map[string]time.Time
	day := func(n int) time.Time { return time.Date(2030, 1, n, 0, 0, 0, 0, time.UTC) }
	report := func(name string, d dates) nodeReport {
		return nodeReport{Status: textapi.Status{Node: name, TLS: textapi.TLS{Expires: d}}}
	}

	o := api.Overview{At: day(2), Nodes: []api.NodeOverview{{Name: "db-2", State: stateDead, BadCertificate: true}}}
	addExpiries(&o, map[string]dates{"this gateway": {"process": day(1)}}, []nodeReport{
		report("db-0", dates{"process": day(31), "client/shop": day(31)}),
		report("db-1", dates{"process": day(33), "client/shop": day(99)}), {}})

	hints := []string{"the certificate of client/shop, db-0 expires on 2030-01-31 (UTC): " + renewAdvice}
	if !slices.Equal(o.Hints, hints) {
		t.Errorf("got the hints %q, want %q", o.Hints, hints)
	}

	want := []api.Finding{degraded("the certificate of this gateway expired at 2030-01-01 00:00:00 UTC", renewAdvice),
		causedBy("node db-2", degraded("db-2 is dead: ", certificateAdvice))[0]}
	if _, got := diagnose(&o, CopySurvey{}, nil); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
