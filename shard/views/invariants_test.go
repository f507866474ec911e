package views

import (
	"strings"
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
		want   string
		tamper func(before, after *Service)
	}{
		{"", func(_, _ *Service) {}},
		{"", func(b, _ *Service) { b.State = State{} }},
		{"", func(_, a *Service) { a.State, _ = replaceMember(a.State, memberID(1, 2)) }},
		{"", func(_, a *Service) { a.State.Views[1] = shard.View{Epoch: 4, Leader: 2, Backup: 1} }},

		{"has 2 views", func(_, a *Service) { a.State.Views = a.State.Views[:2] }},
		{"2 members", func(_, a *Service) { a.State.Members = a.State.Members[:2] }},
		{"2 starts", func(_, a *Service) { a.State.Starts = a.State.Starts[:2] }},
		{"2 versions", func(_, a *Service) { a.State.Speaks = a.State.Speaks[:2] }},
		{"must be nodes 0 and 1", func(_, a *Service) { a.State.Views[0].Backup = 2 }},
		{"belongs to node 2", func(_, a *Service) { a.State.Members[1] = memberID(2, 3) }},
		{"both as a member and as replaced", func(_, a *Service) { a.State.Members[2] = memberID(2, 1) }},

		{"index of the cluster state decreased", func(_, a *Service) { a.State.Index = 9 }},
		{"index stayed at 11", func(b, a *Service) {
			b.State.Index = 11
			a.State.Speaks[0]++
		}},
		{"version decreased", func(_, a *Service) { a.State.Version-- }},
		{"incarnation changed", func(_, a *Service) { a.State.Incarnation[0]++ }},
		{"need a higher revision", func(_, a *Service) { a.State.IndexedFields = inSlots("name") }},
		{"replaced stores changed", func(_, a *Service) { a.State.Replaced = nil }},
		{"replaced stores changed", func(_, a *Service) { a.State.Replaced[0] = memberID(2, 9) }},
		{"left without being recorded", func(_, a *Service) { a.State.Members[1] = memberID(1, 2) }},
		{"decreased from 5 to 4", func(_, a *Service) { a.State.Starts[1].Number = 4 }},
		{"must have a higher epoch", func(_, a *Service) { a.State.Views[1].InSync = true }},
		{"must have a higher epoch", func(_, a *Service) { a.State.Views[1].Epoch = 1 }},
		{"out-of-sync backup became leader", func(_, a *Service) {
			a.State.Views[1] = shard.View{Epoch: 3, Leader: 2, Backup: 1}
		}},

		{"term decreased", func(_, a *Service) { a.Term-- }},
		{"after it had stopped", func(b, _ *Service) {
			b.State.Index = 11
			b.Stopped = true
		}},
		{"after it had stopped", func(b, a *Service) {
			b.Stopped = true
			a.Stopped = true
		}},
		{"CatchingUp was set again", func(_, a *Service) { a.CatchingUp = true }},
		{"start, number 3", func(_, a *Service) { a.Mine.Start.Number = 3 }},
		{"still catching up", func(b, a *Service) {
			b.CatchingUp = true
			a.CatchingUp = true
		}},
		{"published Raft index is 9", func(_, a *Service) { a.published = 9 }},
		{"published Raft index is 12", func(_, a *Service) { a.published = 12 }},
		{"the Save in flight covers", func(_, a *Service) { a.saving = 1 }},
		{"from 4 to 3", func(_, a *Service) { a.snapshotIndex = 3 }},
		{"from 4 to 13", func(_, a *Service) { a.snapshotIndex = 13 }},
	} {
		before, after := runningService(), runningService()
		after.State.Index++
		c.tamper(&before, &after)

		err := CheckStep(&before, &after)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
