package views

import (
	"reflect"
	"testing"
)

// Load reads each entry against the snapshot's state, which lacks the nodes that were added since.
func TestLossOnALaterNodeIsReadable(t *testing.T) {
	snapshot := resizedState()

	got := after(t, snapshot, LossEntry(0, snapshot.Views[0].Epoch, len(snapshot.Members)))
	if !reflect.DeepEqual(got, snapshot) {
		t.Errorf("got %+v, want the state unchanged", got)
	}
}
