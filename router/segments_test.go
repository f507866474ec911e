package router

import (
	"log/slog"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/gateway/gatewaytest/ports"
	"tandem/shard"
)

// Each end's segments are small only until a probe has passed. A later timeout would begin the same series again.
func TestATimeoutBringsSmallSegmentsOnlyForAWhile(t *testing.T) {
	t.Parallel()
	node := &fake.Node{Name: "db-0", Incarnation: [16]byte{1}, Store: fake.NewStore(shard.Layout{Nodes: 3, Shards: 24})}
	listener := fake.Listen(t)
	router, link := loneRouter(listener.Addr().String(), slog.DiscardHandler)
	link.tick = ample
	defer close(link.retired)
	go runLink(router, link)

	// The first dial gets no response. Then come a connection, a pair of probes, and the connection's replacement.
	var sizes string
	for len(sizes) < 4 || sizes[len(sizes)-3:] != "sFF" {
		conn, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		sizes += map[bool]string{true: "s", false: "F"}[ports.HasSmallSegments(t, conn)]
		if len(sizes) > 1 {
			go node.Serve(conn)
		}
		if len(sizes) == 2 && sizes != "Fs" {
			t.Fatalf("got the segments %s, want full ones and then small ones", sizes)
		}
	}

	awaitLinks(t, router, 0, true)
}
