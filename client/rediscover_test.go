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

func TestTheURLIsAskedAgainOnceAllNodesHaveMoved(t *testing.T) {
	store, nodes, before := fake.StartCluster(t)
	_, _, after := fake.StartCluster(t)
	var members atomic.Value
	members.Store(before)

	service, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer service.Close()
	go func() {
		for conn, err := service.Accept(); err == nil; conn, err = service.Accept() {
			list, _ := json.Marshal(members.Load())
			fmt.Fprintf(conn, `{"cluster":"tandem","shards":%d} {"nodes":%s}`, store.Layout.Shards, list)
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()

	c, err := Connect(t.Context(), directScheme+service.Addr().String(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	members.Store(after)
	for _, node := range nodes {
		node.Stop()
	}
	if !fake.Eventually(func() bool {
		_, err = c.Create(t.Context(), User{})
		return err == nil
	}) {
		t.Error(err)
	}
}
