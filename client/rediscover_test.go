package client

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"tandem/gateway/gatewaytest/fake"
)

// connectToFakes returns a direct client whose URL names a service that lists the current members.
func connectToFakes(t *testing.T, store *fake.Store, members func() any) *Client {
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

	c, err := Connect(t.Context(), directScheme+service.Addr().String(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })

	return c
}

func TestTheURLIsAskedAgainOnceAllNodesHaveMoved(t *testing.T) {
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
