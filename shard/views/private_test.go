package views

import (
	"errors"
	"reflect"
	"testing"

	"tandem/shard"
)

func TestPrivateKeysOutlastLateEntriesAndARecovery(t *testing.T) {
	state := State{Index: 10}
	apply := func(entry []byte) {
		state = after(t, state, entry)
		state.Index++
	}
	apply(PrivateEntry(state.Private, "totp", true))
	older := state
	late := PrivateEntry(state.Private, "totp", false)
	apply(PrivateEntry(state.Private, "clé", true))
	apply(late)

	l := shard.Layout{Nodes: 3, Shards: 3}
	saved := RecoveredEntries(l, Recovery{Known: []State{state, older, {}}, Members: make([]uint64, 3),
		Winners: make([]shard.Winner, 3), Epoch: 99})
	snapshot, _, _, _ := decodeSaved(saved)
	got, err := readState(snapshot.GetData(), SavedLayout(saved, 3))
	if err != nil {
		t.Fatal(err)
	}
	if want := (shard.Private{Revision: 99, Keys: []string{"clé", "totp"}}); !reflect.DeepEqual(got.Private, want) {
		t.Fatalf("got %+v, want %+v", got.Private, want)
	}

	numbers := stateNumbers(got)
	for n := range numbers {
		if _, err := readState(packNumbers(numbers[:n]), l); !errors.Is(err, ErrState) {
			t.Errorf("the first %d numbers: got %v, want ErrState", n, err)
		}
	}
}
