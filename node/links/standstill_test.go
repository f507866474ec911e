package links

import (
	"testing"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/wire"
)

func TestAStandstillIsFoundAcrossConnections(t *testing.T) {
	wiring := nodetest.Unopened(1)
	for _, other := range []int{0, 2} {
		link := &bus.Link{}
		for _, pong := range []wire.Message{{ID: 1e9, Clock: 1e9}, {ID: 2e9, Clock: 5e9}} {
			compareClocks(&endpoint{peers: &wiring.Peers, other: other, link: link}, &pong, int64(pong.ID))
		}
	}

	close(wiring.Leaps)
	RunStandstills(&wiring.Node, &wiring.Peers)
	if got := wiring.Standstill.Load(); got.By != 3e9 {
		t.Errorf("got %+v, want a standstill of 3 s", got)
	}
}
