package shard

import "testing"

func TestShardIsFencedOnceAllWhoMayServeItKnowTheKeys(t *testing.T) {
	inSync, alone := map[int]View{0: {Backup: 1, InSync: true}}, map[int]View{0: {Backup: 1}}

	for _, c := range []struct {
		name    string
		reports []PrivateReport
		fenced  bool
	}{
		{"both replicas know", []PrivateReport{{7, inSync}, {8, nil}, {}}, true},
		{"the silent backup is out of sync", []PrivateReport{{7, alone}, {}}, true},
		{"the backup may serve lists", []PrivateReport{{7, inSync}, {6, nil}}, false},
		{"the backup is unknown to the gateway", []PrivateReport{{7, inSync}}, false},
		{"the leader is behind", []PrivateReport{{6, inSync}, {7, nil}}, false},
		{"a former leader may have a lease", []PrivateReport{{7, nil}, {}, {7, nil}}, false},
	} {
		if open := Unfenced(c.reports, 7, 1); (open == nil) != c.fenced {
			t.Errorf("%s: got the open shards %v", c.name, open)
		}
	}
}
