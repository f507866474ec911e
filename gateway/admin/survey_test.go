package admin

import (
	"io"
	"strings"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/peer"
)

func TestARestartingJoinerIsAskedAgain(t *testing.T) {
	listener := fake.Listen(t)
	go func() {
		for _, responses := range []string{"", `{"node":"db-3"}` + "\n" + strings.Repeat("null\n", 4)} {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			if responses != "" {
				_, _ = io.WriteString(conn, responses)
				_, _ = io.Copy(io.Discard, conn)
			}
			conn.Close()
		}
	}()

	links := &router.Router{Config: patient, Book: peer.OpenBook(nil, nil), Views: router.NewViews(router.ViewSet{})}
	slot := shard.Slot{Name: "db-3", Address: listener.Addr().String(), Status: shard.SlotJoining}
	if r := queryMember(Cluster{Router: links}, slot); r.err != nil {
		t.Errorf("got the error %v, want the second response", r.err)
	}
}
