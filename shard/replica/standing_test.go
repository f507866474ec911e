package replica

import (
	"testing"

	"tandem/shard"
)

func TestStandingInANewView(t *testing.T) {
	leader := shard.View{Leader: 0, Backup: 1}
	backup := shard.View{Leader: 1, Backup: 0}

	for _, c := range []struct {
		name       string
		from, want Standing
		next       NewView
	}{
		{name: "a backup awaits a comparison", from: Unverified, next: NewView{View: backup}, want: Unverified},
		{name: "a leader needs none", from: Unverified, next: NewView{View: leader}, want: Verified},
		{name: "a restarted leader does", from: Unverified, next: NewView{View: leader, Restarted: true}, want: Unverified},
		{name: "an ended doubt stays ended", from: Verified, next: NewView{View: backup, Doubtful: true}, want: Verified},
		{name: "a doubt lasts", from: Doubtful, next: NewView{View: backup, Doubtful: true}, want: Doubtful},
		{name: "a doubt ends", from: Doubtful, next: NewView{View: backup}, want: Unverified},
		{name: "also in a leader", from: Doubtful, next: NewView{View: leader, Doubtful: true}, want: DoubtfulLeader},
		{name: "a former leader's doubt ends", from: DoubtfulLeader, next: NewView{View: backup}, want: Verified},
		{name: "a learner is not verified", from: Verified, next: NewView{View: backup, Learning: true}, want: Learning},
		{name: "nor is it by the cutover", from: Learning, next: NewView{View: backup}, want: Unverified},
	} {
		if got := standingIn(&State{Standing: c.from}, &c.next); got != c.want {
			t.Errorf("%s: got standing %d, want %d", c.name, got, c.want)
		}
	}
}
