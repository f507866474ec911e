package views

import (
	"cmp"
	"testing"

	"tandem/shard"
)

// runningService returns the service of node 0 at index 10. Node 1 leads shard 1 without a backup, and node 2 has had
// its store replaced once.
func runningService() Service {
	l := shard.Layout{Nodes: 3, Shards: 3}
	members := []uint64{memberID(0, 1), memberID(1, 1), memberID(2, 2)}

	state := initialState(l, Bootstrap{Members: members})
	state.Index = 10
	state.Starts[0] = Start{Number: 2, Nonce: 7}
	state.Starts[1] = Start{Number: 5, Nonce: 8}
	state.Views[1] = shard.View{Epoch: 2, Leader: 1, Backup: 2}
	state.Replaced = []uint64{memberID(2, 1)}

	return Service{Self: members[0], Mine: Process{Member: members[0], Start: state.Starts[0]}, Layout: l, State: state,
		Term: 3, published: 10, snapshotIndex: 4, lastIndex: 12}
}

func memberID(node int, store byte) uint64 { return shard.MemberID(node, [16]byte{store}) }

// Each case modifies a step that only advanced the index. CheckStep must report an error that contains want, or no
// error if want is empty.
func TestCheckStep(t *testing.T) {
	for _, c := range []struct {
		name   string // if want is empty
		want   string
		tamper func(before, after *Service)
	}{
		{name: "only the index advances", tamper: func(_, _ *Service) {}},
		{name: "the first state", tamper: func(b, _ *Service) { b.State = State{} }},
		{name: "a leader is replaced", tamper: func(_, a *Service) { a.State, _ = replaceMember(a.State, memberID(1, 2)) }},
		{name: "the backup leads two epochs later",
			tamper: func(_, a *Service) { a.State.Views[1] = shard.View{Epoch: 4, Leader: 2, Backup: 1} }},

		{want: "has 2 views", tamper: func(_, a *Service) { a.State.Views = a.State.Views[:2] }},
		{want: "2 members", tamper: func(_, a *Service) { a.State.Members = a.State.Members[:2] }},
		{want: "2 starts", tamper: func(_, a *Service) { a.State.Starts = a.State.Starts[:2] }},
		{want: "2 versions", tamper: func(_, a *Service) { a.State.Speaks = a.State.Speaks[:2] }},
		{want: "must be nodes 0 and 1", tamper: func(_, a *Service) { a.State.Views[0].Backup = 2 }},
		{want: "belongs to node 2", tamper: func(_, a *Service) { a.State.Members[1] = memberID(2, 3) }},
		{want: "both as a member and as replaced",
			tamper: func(_, a *Service) { a.State.Members[2] = memberID(2, 1) }},

		{want: "index of the cluster state decreased", tamper: func(_, a *Service) { a.State.Index = 9 }},
		{want: "index stayed at 11", tamper: func(b, a *Service) {
			b.State.Index = 11
			a.State.Speaks[0]++
		}},
		{want: "version decreased", tamper: func(_, a *Service) { a.State.Version-- }},
		{want: "incarnation changed", tamper: func(_, a *Service) { a.State.Incarnation[0]++ }},
		{want: "need a higher revision", tamper: func(_, a *Service) { a.State.IndexedFields = inSlots("name") }},
		{want: "replaced stores changed", tamper: func(_, a *Service) { a.State.Replaced = nil }},
		{want: "replaced stores changed", tamper: func(_, a *Service) { a.State.Replaced[0] = memberID(2, 9) }},
		{want: "left without being recorded", tamper: func(_, a *Service) { a.State.Members[1] = memberID(1, 2) }},
		{want: "decreased from 5 to 4", tamper: func(_, a *Service) { a.State.Starts[1].Number = 4 }},
		{want: "must have a higher epoch", tamper: func(_, a *Service) { a.State.Views[1].InSync = true }},
		{want: "must have a higher epoch", tamper: func(_, a *Service) { a.State.Views[1].Epoch = 1 }},
		{want: "out-of-sync backup became leader", tamper: func(_, a *Service) {
			a.State.Views[1] = shard.View{Epoch: 3, Leader: 2, Backup: 1}
		}},

		{want: "term decreased", tamper: func(_, a *Service) { a.Term-- }},
		{want: "after it had stopped", tamper: func(b, _ *Service) {
			b.State.Index = 11
			b.Stopped = true
		}},
		{want: "after it had stopped", tamper: func(b, a *Service) {
			b.Stopped = true
			a.Stopped = true
		}},
		{want: "CatchingUp was set again", tamper: func(_, a *Service) { a.CatchingUp = true }},
		{want: "start, number 3", tamper: func(_, a *Service) { a.Mine.Start.Number = 3 }},
		{want: "still catching up", tamper: func(b, a *Service) {
			b.CatchingUp = true
			a.CatchingUp = true
		}},
		{want: "published Raft index is 9", tamper: func(_, a *Service) { a.published = 9 }},
		{want: "published Raft index is 12", tamper: func(_, a *Service) { a.published = 12 }},
		{want: "the Save in flight covers", tamper: func(_, a *Service) { a.saving = 1 }},
		{want: "from 4 to 3", tamper: func(_, a *Service) { a.snapshotIndex = 3 }},
		{want: "from 4 to 13", tamper: func(_, a *Service) { a.snapshotIndex = 13 }},
	} {
		t.Run(cmp.Or(c.name, c.want), func(t *testing.T) {
			before, after := runningService(), runningService()
			after.State.Index++
			c.tamper(&before, &after)

			err := CheckStep(&before, &after)
			switch {
			case err == nil && c.want != "":
				t.Errorf("got no error, want one that contains %q", c.want)
			case err != nil && c.want == "":
				t.Errorf("got %v, want no error", err)
			case err != nil:
				wantText(t, err.Error(), c.want)
			}
		})
	}
}
