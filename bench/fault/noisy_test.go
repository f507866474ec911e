package fault

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/cli/dev"
)

func TestUnreadableUsersAreCounted(t *testing.T) {
	t.Parallel()
	w := workload.Workload{Users: 1, Records: 5}
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, workload.MakeUser(w.Users, 3).ID) {
			out.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		out.WriteHeader(http.StatusNotFound)
	}))
	defer server.Close()

	c := target.NewClient(target.Service{URL: server.URL}, 5, true, time.Minute, time.Now())
	defer c.Close()

	if probed, unreadable := probeUsers(c, w); probed != 5 || unreadable != 1 {
		t.Errorf("got %d of %d users unreadable, want 1 of 5", unreadable, probed)
	}
}

func TestBriefTrialsOutlastTheBudget(t *testing.T) {
	const budget = 250 * time.Millisecond
	kinds := []string{trialPause, trialLagSync, KindNoisy}

	for _, one := range ShortenTrials(PlanTrials(1, kinds, 50, dev.NodeNames(3)), budget) {
		if brief := one.Lasts <= 2*budget; one.Lasts <= budget || brief == isNoisy(one.Kind) {
			t.Errorf("%s: got duration %v, want more than the budget, and more than twice the budget only for a noisy trial",
				one.Kind, one.Lasts)
		}
		if one.Kind != trialLagSync {
			continue
		}
		if delay := diskRule(one).Slow; delay < 100*time.Millisecond || delay > 300*time.Millisecond {
			t.Errorf("%s: got a sync delay of %v, want 100 to 300 ms", one.Kind, delay)
		}
	}
}
