package views

import (
	"reflect"
	"testing"
)

// Load reads each entry against the snapshot's state, which lacks the nodes that were added since.
func TestLossOnALaterNodeIsReadable(t *testing.T) {
	snapshot := resizedState()

	got, err := nextState(EntryRules, snapshot, LossEntry(0, snapshot.Views[0].Epoch, len(snapshot.Members)))
	if err != nil || !reflect.DeepEqual(got, snapshot) {
		t.Errorf("got the state %+v and the error %v, want no change", got, err)
	}
}
