package peer

import "testing"

func TestOnlyTheBytesBeforeAWaitAreProgress(t *testing.T) {
	var b Backlog
	for _, c := range []struct {
		what                  string
		written, acknowledged uint64
		want                  bool
	}{
		{"the wait begins", 1000, 100, false},
		{"some bytes arrive", 1100, 500, true},
		{"more are only written", 2000, 500, false},
		{"the last ones arrive", 2000, 1000, false},
		{"a frozen process's kernel takes later ones", 3000, 2500, false},
	} {
		var got bool
		if b, got = Advance(b, c.written, c.acknowledged); got != c.want {
			t.Errorf("%s: got progress %t, want %t", c.what, got, c.want)
		}
	}
}
