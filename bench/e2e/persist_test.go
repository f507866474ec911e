package e2e

import (
	"net/http"
	"slices"
	"testing"

	"tandem/bench/report"
	"tandem/bench/verdict"
	"tandem/bench/workload"
)

// The load phase must create every user, so a failed create is retried. The retry may find that the first attempt was
// applied.
func TestLoadIsTriedAgain(t *testing.T) {
	creates := 0
	store := &fakeStore{spoil: func(_ *fakeStore, _ int, r *http.Request) string {
		if r.Method == "POST" {
			creates++
		}
		if r.Method != "POST" || creates > 60 {
			return ""
		}
		return []string{"503", "503 done"}[creates%2]
	}}
	r := against(t, store, nil)
	load := r.Operations[slices.IndexFunc(r.Operations, func(o report.Operation) bool {
		return o.Phase == workload.PhaseLoad &&
			o.Kind == workload.OpCreate
	})]
	if r.Verdict.Code != verdict.ExitPass || load.Requests != 160 || load.Failed != 60 || load.Outcomes["status 409"] != 30 {
		t.Errorf("expected that 60 of 160 creates failed and 30 users were there at the second try, found %+v, %+v",
			load, r.Verdict)
	}
}
