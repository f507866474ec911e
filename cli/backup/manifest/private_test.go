package manifest

import (
	"strings"
	"testing"
	"time"
)

func TestKeyIsRestoredForEveryTimeBeforeItsRemoval(t *testing.T) {
	m := RecordPrivate(Manifest{}, []string{"old", "pin"}, time.Unix(10, 0))
	m = RecordPrivate(m, []string{"pin"}, time.Unix(20, 0))
	m = RecordPrivate(m, []string{"pin", "totp"}, time.Unix(30, 0))
	m = RecordPrivate(m, nil, time.Time{}) // from a gateway that reaches no node

	for at, want := range map[time.Time]string{time.Unix(5, 0): "old pin totp", time.Unix(25, 0): "pin totp", {}: "pin totp"} {
		if got := strings.Join(PrivateAt(m, at), " "); got != want {
			t.Errorf("at %v: got %s, want %s", at, got, want)
		}
	}
}
