package client

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
)

// serveMembers returns the address of a service that lists the current members.
func serveMembers(t *testing.T, store *fake.Store, members func() any) string {
	t.Helper()
	service, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { service.Close() })
	go func() {
		for conn, err := service.Accept(); err == nil; conn, err = service.Accept() {
			list, _ := json.Marshal(members())
			fmt.Fprintf(conn, `{"cluster":"tandem","shards":%d} {"nodes":%s}`, store.Layout.Shards, list)
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()

	return service.Addr().String()
}

// connectToFakes returns a direct client whose URL names such a service.
func connectToFakes(t *testing.T, store *fake.Store, members func() any) *Client {
	t.Helper()
	c, err := Connect(t.Context(), directScheme+serveMembers(t, store, members), Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })

	return c
}

func TestConnectWaitsLongerForASlowNode(t *testing.T) {
	t.Parallel()
	store, _, members := fake.StartCluster(t)
	service := serveMembers(t, store, func() any {
		time.Sleep(minAskTimeout + askPause)
		return members
	})

	ctx, cancel := context.WithTimeout(t.Context(), fake.MaxWait)
	defer cancel()
	if _, err := discover(ctx, cluster{members: []host.Member{{Address: service}}}); err != nil {
		t.Error(err)
	}
}

func TestTheURLIsAskedAgainOnceAllNodesHaveMoved(t *testing.T) {
	t.Parallel()
	store, nodes, before := fake.StartCluster(t)
	_, _, after := fake.StartCluster(t)
	var members atomic.Value
	members.Store(before)
	c := connectToFakes(t, store, members.Load)

	members.Store(after)
	for _, node := range nodes {
		node.Stop()
	}
	var err error
	if !fake.Eventually(func() bool {
		_, err = c.Create(t.Context(), User{})
		return err == nil
	}) {
		t.Error(err)
	}
}
