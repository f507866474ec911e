package server

import (
	"testing"

	"tandem/node/bus"
	"tandem/node/config"
	"tandem/wire"
)

func TestEachConnectionGetsItsShareOfPages(t *testing.T) {
	node := &bus.Node{Config: config.Config{BufferedPerConnMB: 8}}
	share := 8 << 20 / bus.MaxPageBytes
	clients := &bus.Clients{Pages: make(chan struct{}, share+1)}

	for _, want := range []int{share, 1} { // the second connection meets the node's limit
		conn := newConn(node, nil, wire.NewCodec(), &wire.Greeting{})
		var rejection *wire.Message
		granted := -1
		for ; rejection == nil; granted++ {
			rejection = reservePage(clients, conn, 1)
		}

		if granted != want || len(conn.Pages) != want || rejection.Code != wire.Busy {
			t.Errorf("got %d pages in %d slots and then %+v, want %d and then Busy", granted, len(conn.Pages), rejection, want)
		}
	}
}
