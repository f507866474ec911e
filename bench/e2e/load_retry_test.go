package e2e

import (
	"net/http"
	"slices"
	"testing"

	"tandem/bench/check"
	"tandem/bench/report"
	"tandem/bench/workload"
	"tandem/internal/slow"
)

// The load phase must create every user, so a failed create is retried. The retry may find that the first attempt was
// applied.
func TestFailedCreatesOfTheLoadPhaseAreRetried(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	creates := 0
	store := &fakeStore{inject: func(_ *fakeStore, _ int, r *http.Request) string {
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
	if r.Verdict.Code != check.ExitPass || load.Requests != 160 || load.Failed != 60 || load.Outcomes["status 409"] != 30 {
		t.Errorf("got %+v and %+v; want a pass with 160 creates, of which 60 failed and 30 conflicted on the retry",
			load, r.Verdict)
	}
}
