package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tandem/bench/cluster"
)

func TestNoisyTrialsAreJudged(t *testing.T) {
	for name, c := range map[string]struct {
		oneReplica            time.Duration
		unreadable, otherLate int
		want, wantStrict      int
	}{
		"late responses are allowed": {400 * time.Millisecond, 0, 0, exitPass, exitPass},
		"but not in other trials":    {0, 0, 1, exitPass, exitBudget},
		"too long on one replica":    {600 * time.Millisecond, 0, 0, exitPass, exitAssert},
		"a user is unreadable after": {0, 1, 0, exitWrong, exitWrong},
	} {
		result := noisyTrial{Kind: trialNoisy, Killed: "db-1", Probed: 200, Unreadable: c.unreadable,
			Replication: &replication{Observed: 10 * time.Second, OneReplica: c.oneReplica, Counted: true}}
		round := report{Budget: keeping{Beyond: 30 + c.otherLate}, Faults: []faultReport{
			{event: event{Kind: trialNoisy}, Beyond: 30},
			{event: event{Kind: trialNoisy, Heal: true, Noisy: &result}},
			{event: event{Kind: trialKill}, Beyond: c.otherLate},
		}}
		r := addRound(chaosReport{Kinds: map[string]faultCost{}}, round, nil)

		if v, strict := chaosVerdict(r, false, 2), chaosVerdict(r, true, 2); v.Code != c.want || strict.Code != c.wantStrict {
			t.Errorf("%s: %+v, and with --strict %+v; want codes %d and %d", name, v, strict, c.want, c.wantStrict)
		}
		if text := noisyText(r); !strings.Contains(text, "30 requests were late") {
			t.Errorf("%s: %s", name, text)
		}
	}
}

func TestUnreadableUsersAreCounted(t *testing.T) {
	t.Parallel()
	w := workload{Users: 1, Records: 5}
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, makeUser(w.Users, 3).ID) {
			out.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		out.WriteHeader(http.StatusNotFound)
	}))
	defer server.Close()

	c := newClient(service{URL: server.URL}, 5, true, patience, time.Now())
	defer c.Close()

	if probed, unreadable := probeUsers(c, w); probed != 5 || unreadable != 1 {
		t.Errorf("%d of %d unreadable, want 1 of 5", unreadable, probed)
	}
}

func TestBriefTrialsOutlastTheBudget(t *testing.T) {
	const budget = 250 * time.Millisecond
	kinds := []string{trialPause, trialLagSync, trialNoisy}

	for _, one := range briefTrials(planTrials(1, kinds, 50, cluster.NodeNames(3)), budget) {
		if brief := one.Lasts <= 2*budget; one.Lasts <= budget || brief == isNoisy(one.Kind) {
			t.Errorf("%s lasts %v", one.Kind, one.Lasts)
		}
		if one.Kind != trialLagSync {
			continue
		}
		if delay := ruleOf(one).Slow; delay < 100*time.Millisecond || delay > 300*time.Millisecond {
			t.Errorf("%s delays syncs by %v", one.Kind, delay)
		}
	}
}
