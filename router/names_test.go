package router

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/gateway/gatewaytest/ports"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/peer"
)

// A link waits for a DNS lookup that takes longer than a dial, reuses the last address while DNS is down, and follows a
// node to its new address.
func TestLinkResolvesNodeName(t *testing.T) {
	t.Parallel()
	answers := make(chan []netip.Addr) // the result of each DNS lookup; nil makes it fail
	lookup := func(ctx context.Context, _ string) ([]netip.Addr, error) {
		select {
		case found := <-answers:
			if found == nil {
				return nil, errors.New("the name server is down")
			}
			return found, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	node := &fake.Node{Name: "db-0", Incarnation: [16]byte{1},
		Store: &fake.Store{Layout: shard.Layout{Nodes: 3, Shards: 24}}}
	node.Listen(t, ports.Reserve(t))
	_, port, _ := net.SplitHostPort(node.Listener.Addr().String())
	router, link := loneRouter("db-0.test:"+port, slog.DiscardHandler)
	router.Book = peer.OpenBook(router.Members, lookup)
	go runLink(router, link)
	end := time.Now().Add(fake.MaxWait)
	for again := 0; again < 3; { // make the link dial three times while the lookup is still pending
		if time.Now().After(end) {
			t.Fatal("the state does not mention the pending lookup")
		}
		state := make(chan api.NodeHealth, 1)
		link.State <- state
		if s := <-state; strings.Contains(s.Reason, "is being looked up") {
			again++
			link.Nudge <- struct{}{} // redial now
			time.Sleep(defaultDialTimeout)
		}
	}
	answers <- []netip.Addr{netip.MustParseAddr("127.0.0.1")}
	awaitLinks(t, router, 0, true)

	address := node.Listener.Addr().String()
	node.Stop()
	awaitLinks(t, router, 0, false)
	answers <- nil
	node.Listen(t, address)
	awaitLinks(t, router, 0, true)

	node.Stop()
	awaitLinks(t, router, 0, false)
	moved := &fake.Node{Name: "db-0", Incarnation: [16]byte{1}, Store: node.Store}
	moved.Listen(t, net.JoinHostPort("127.0.0.2", port))
	defer moved.Stop()
	answers <- []netip.Addr{netip.MustParseAddr("127.0.0.2")}
	awaitLinks(t, router, 0, true)
}
