package shard

import "testing"

func TestChangeOf(t *testing.T) {
	l := Layout{Nodes: 3, Shards: 6} // shard 0 is led by node 0 and backed by node 1
	home, away := View{1, 0, 1, true, Witness{}}, View{1, 1, 0, true, Witness{}}
	for _, c := range []struct {
		before, after View
		want          ViewChange
	}{
		{home, View{2, 1, 0, false, Witness{}}, Takeover},
		{home, View{2, 0, 1, false, Witness{}}, WentAlone},
		{View{2, 0, 1, false, Witness{}}, View{3, 0, 1, true, Witness{}}, SyncedBack},
		{home, View{2, 1, 0, true, Witness{}}, HandedOver},
		{away, View{2, 0, 1, true, Witness{}}, HandedBack},
		{View{2, 0, 1, false, Witness{}}, View{3, 0, 1, false, Witness{}}, Renewed},
		{home, View{5, 0, 1, true, Witness{}}, Renewed}, // the backup was dropped and readmitted in between
	} {
		if got := ChangeOf(l, 0, c.before, c.after); got != c.want {
			t.Errorf("%v to %v: got %s, want %s", c.before, c.after, ViewChangeNames[got], ViewChangeNames[c.want])
		}
	}
}
