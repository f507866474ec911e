package admin

import (
	"strings"
	"testing"
	"time"

	"tandem/router"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// The status explains each state of a shard that db-0 leads in epoch 5, while its backup db-1 is out of sync.
func TestStatusShowsWitnesses(t *testing.T) {
	since := time.Date(2026, 1, 2, 3, 4, 5, 0, time.Local)
	report := func(r textapi.Replica) nodeReport { return nodeReport{Shards: []textapi.Replica{r}} }

	leader := textapi.Replica{Role: "leader", Epoch: 5, Replication: "witnessed", Witness: "db-2", Since: since}
	waiting := leader
	waiting.NotServing = true
	waiting.Error = replica.NotAccepting(&replica.State{Known: true, Peer: "db-1", View: shard.View{Backup: 1},
		Witness: &replica.WitnessStream{Name: "db-2"}}, 1)
	backup := leader
	backup.Role = "backup"
	stranded, outdated := backup, backup
	stranded.NoTakeover = shard.WhyNoTakeover(shard.LogDiverged)
	outdated.Epoch = 4
	witness := nodeReport{}
	witness.Status.Witness.Shards = []textapi.Suffix{{Epoch: 5, Since: since}}

	for name, c := range map[string]struct {
		reports             [3]nodeReport
		replication, health string
		words               []string
	}{
		"witnessed": {[3]nodeReport{report(leader)}, "witnessed", api.HealthDegraded, []string{
			"1 with one replica and a witness, 0 with one replica,", "2026-01-02 03:04:05: witnessed by db-2", "do not stop db-0 or db-2"}},
		"alone": {[3]nodeReport{report(textapi.Replica{Role: "leader", Epoch: 5, Replication: "alone", WhyAlone: "why"})},
			"alone", api.HealthDegraded, []string{"0 with two replicas, 1 with one replica,", "alone: why", "one replica, on db-0"}},
		"the witness is not ready": {[3]nodeReport{report(waiting)}, "witnessed", api.HealthDown, []string{
			"db-0 does not serve shards 0: the backup db-1 is out of sync, and the witness db-2 is not ready",
			"make sure that db-2 or db-1 runs"}},
		"the leader is down": {[3]nodeReport{1: report(backup)}, "witnessed", api.HealthDown, []string{
			"for db-1 to take over with the writes on the witness db-2"}},
		"the backup cannot take over": {[3]nodeReport{1: report(stranded)}, "witnessed", api.HealthDown, []string{
			"db-1 cannot take over shards 0 from db-0: it has a write", "start db-0 with its data"}},
		"only the witness reports": {[3]nodeReport{2: witness}, "witnessed", api.HealthDown, []string{
			"03:04:05: witnessed by db-2"}},
		"a report on an earlier view": {[3]nodeReport{1: report(outdated)}, "unknown", api.HealthDown, []string{
			"not reported"}},
	} {
		set := &router.ViewSet{Nodes: []router.Node{{Name: "db-0"}, {Name: "db-1"}, {Name: "db-2"}},
			Views: []shard.View{{Epoch: 5, Backup: 1}}}
		o := api.Overview{Nodes: []api.NodeOverview{{Name: "db-0", State: stateLive}},
			Shards: describeShards(set, []api.NodeHealth{{Up: c.reports[0].Shards != nil}, {}}, c.reports[:])}
		addReplication(&o.Shards[0], set.Views[0], set.Nodes, c.reports[:])
		o.Health, o.Findings = diagnose(&o, CopySurvey{}, nil)
		if got := o.Shards[0].Replication; got != c.replication || o.Health != c.health {
			t.Errorf("%s: got %s and %s, want %s and %s", name, got, o.Health, c.replication, c.health)
		}

		text := unwrappedStatus(o)
		for _, w := range c.words {
			if !strings.Contains(text, w) {
				t.Errorf("%s: got status\n%s\nwant it to contain %q", name, text, w)
			}
		}
	}
}
