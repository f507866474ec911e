package admin

import (
	"fmt"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/wire/api"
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
	lost.Member = 2 * member
	unknown, replaced, leftOut := has(shard.CopyUnknown, 0, 0), has(shard.CopyIntact, 95, 95), has(shard.CopyIntact, 95, 95)
	replaced.Member, replaced.Dir = 3*member+2, "data"
	leftOut.LeftOut, leftOut.Dir = true, "data"
	ruined := has(shard.CopyCorrupt, 100, 5)

	for want, reports := range map[string][]copyReport{
		"Shards:[] Next:[]": {lost, older, witness},
		"MinLostWrites:10 LastWritesOnly:false Acceptable:true":          {lost, stranded, witness},
		"start db-2 with its data; only if":                              {lost, older, stopped},
		"for good, use an empty directory":                               {lost, stopped, witness},
		"wait while the nodes find out":                                  {has(shard.CopyUnmeasured, 0, 0), stranded, witness},
		"stop db-1, run `tandem-node accept-loss":                        {ruined, has(shard.CopyCorrupt, 90, 80), witness},
		"only if you cannot, run `tandem accept-loss --shards 0 --force": {unknown, stranded, witness},
		"Remedy:revive": {lost, replaced, witness},
		"`tandem-node export --shards 0 data FILE`": {leftOut, stranded, witness},
	} {
		for i := range reports {
			reports[i].route.Name = fmt.Sprint("db-", i)
		}
		survey := CopySurvey{reports: reports, Latest: &textapi.Copies{Version: shard.NewestVersion,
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
		survey := CopySurvey{reports: reports, Latest: &textapi.Copies{
			Members: []uint64{member, member}, Views: []shard.View{view}}}

		advice := lossFindings(survey, JudgeCopies(survey), []int{0})[0].Action
		if got := strings.Contains(advice, "at most the writes of the last moment"); got != want {
			t.Errorf("%+v: got the advice %q", view, advice)
		}
	}
}
