package links

import (
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/wire"
)

func TestAStandstillIsFoundAcrossConnections(t *testing.T) {
	wiring := nodetest.Unopened(1)
	pongs := []wire.Message{
		{ID: uint64(1 * time.Second), Clock: int64(1 * time.Second)},
		{ID: uint64(2 * time.Second), Clock: int64(5 * time.Second)},
	}
	for _, other := range []int{0, 2} {
		link := &bus.Link{}
		for _, pong := range pongs {
			compareClocks(&endpoint{wiring: Wire(wiring, other), other: other, link: link}, &pong, int64(pong.ID))
		}
	}

	close(wiring.Leaps)
	RunStandstills(wiring.Log, wiring.Leaps, wiring.Standstill)
	if got := wiring.Standstill.Load(); time.Duration(got.By) != 3*time.Second {
		t.Errorf("got %+v, want a standstill of 3 s", got)
	}
}
