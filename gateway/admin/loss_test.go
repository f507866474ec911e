package admin

import (
	"fmt"
	"strings"
	"testing"

	"tandem/internal/api"
	"tandem/internal/capability"
	"tandem/shard"
	"tandem/wire/textapi"
)

// In each case, db-0 leads the only shard, its backup db-1 is out of sync, and db-2 is the witness.
func TestLossAdvice(t *testing.T) {
	const member = 1 << 40
	has := func(health shard.CopyHealth, lsn, users uint64) copyReport {
		c := shard.KnownCopy{Health: health, At: shard.Position{Epoch: 1, LSN: lsn}, Users: users}
		return copyReport{Copies: textapi.Copies{Member: member, Copies: []shard.KnownCopy{c}}}
	}
	older, stranded := has(shard.CopyIntact, 90, 90), has(shard.CopyIntact, 90, 90)
	stranded.Copies.Copies[0].Stranded = true
	witness := has(shard.CopyIntact, 0, 0)
	witness.Copies.Copies[0].Suffix = shard.Position{Epoch: 1, LSN: 100}
	lost, stopped := has(shard.CopyIntact, 0, 0), copyReport{}
	lost.Member, lost.SetAside = 2*member, 1
	unknown, replaced, leftOut := has(shard.CopyUnknown, 0, 0), has(shard.CopyIntact, 95, 95), has(shard.CopyIntact, 95, 95)
	replaced.Member, replaced.Dir = 3*member+2, "data"
	leftOut.LeftOut, leftOut.Dir = true, "data"
	ruined := has(shard.CopyCorrupt, 100, 5)

	for want, c := range map[string]struct {
		reports []copyReport
		version uint64
	}{
		"Shards:[] Next:[]": {[]copyReport{lost, older, witness}, 6},
		"MinLostWrites:10 LastWritesOnly:false Acceptable:true":          {[]copyReport{lost, stranded, witness}, 6},
		"db-0 has set aside 1 store":                                     {[]copyReport{lost, stranded, witness}, 6},
		"start db-2 with its data; only if":                              {[]copyReport{lost, older, stopped}, 6},
		"for good, use an empty directory":                               {[]copyReport{lost, stopped, witness}, 6},
		"wait while the nodes find out":                                  {[]copyReport{has(shard.CopyUnmeasured, 0, 0), stranded, witness}, 6},
		"stop db-1, run `tandem-node accept-loss":                        {[]copyReport{ruined, has(shard.CopyCorrupt, 90, 80), witness}, 6},
		"stop db-0, run `tandem-node accept-loss":                        {[]copyReport{lost, stranded, witness}, 5},
		"stop all nodes, run `tandem-node recover":                       {[]copyReport{ruined, stranded, witness}, 5},
		"only if you cannot, run `tandem accept-loss --shards 0 --force": {[]copyReport{unknown, stranded, witness}, 6},
		"Remedy:revive": {[]copyReport{lost, replaced, witness}, 6},
		"`tandem-node export --shards 0 data FILE`": {[]copyReport{leftOut, stranded, witness}, 6},
		"upgrade them before":                       {[]copyReport{ruined, {outdated: true}, witness}, 5},
	} {
		for i := range c.reports {
			c.reports[i].route.Name = fmt.Sprint("db-", i)
		}
		survey := CopySurvey{reports: c.reports, Latest: &textapi.Copies{Version: c.version,
			Members:  []uint64{member, member, member},
			Replaced: []uint64{replaced.Member},
			Views:    []shard.View{{Backup: 1, Witness: shard.Witness{Node: 2, Named: 1}}}}}

		got := fmt.Sprintf("%+v", AcceptLoss(survey, JudgeCopies(survey), api.LossRequest{DryRun: true}))
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}

// db-0 has a doubtful replica, and the other one, on db-1, is away.
func TestADoubtfulReplicaRisksLittleOnlyIfItHadAllWrites(t *testing.T) {
	const member = 1 << 40
	for view, want := range map[shard.View]bool{
		{Leader: 0, Backup: 1, InSync: true}: true,
		{Leader: 1, Backup: 0, InSync: true}: true,
		{Leader: 1, Backup: 0}:               false,
	} {
		doubtful := shard.KnownCopy{Health: shard.CopyIntact, At: shard.Position{Epoch: 1, LSN: 9}, Doubtful: true}
		reports := []copyReport{{Copies: textapi.Copies{Member: member, Copies: []shard.KnownCopy{doubtful}}}, {}}
		reports[0].route.Name, reports[1].route.Name = "db-0", "db-1"
		survey := CopySurvey{reports: reports, Latest: &textapi.Copies{Version: capability.OnlineLoss,
			Members: []uint64{member, member}, Views: []shard.View{view}}}

		advice := lossFindings(survey, JudgeCopies(survey), []int{0})[0].Action
		if got := strings.Contains(advice, "at most the writes of the last moment"); got != want {
			t.Errorf("%+v: got the advice %q", view, advice)
		}
	}
}
