package main

import (
	"encoding/binary"
	"fmt"
	"testing"

	"tandem/shard"
	"tandem/wire"
)

// load sends b.N requests to three nodes from 64 clients, each with one request in flight. request builds the nth
// request, and every response must have the result want.
func load(b *testing.B, request func(n uint64) *wire.Message, want shard.Result) {
	wirings := startCluster(b)
	const clients = 64
	done := make(chan string, clients)
	conns := make([][]client, clients)
	for c := range conns {
		for _, wiring := range wirings {
			conns[c] = append(conns[c], connect(b, wiring))
		}
	}
	b.ReportAllocs()
	b.ResetTimer()
	for c := range clients {
		go func() {
			failed := ""
			for n := c; n < b.N; n += clients {
				m := request(uint64(n))
				if a := conns[c][leaderOf(m.Record.ID)].ask(m); a.Result != want {
					failed = fmt.Sprintf("%+v", a)
				}
			}
			done <- failed
		}()
	}
	for range clients {
		if failed := <-done; failed != "" {
			b.Fatal(failed)
		}
	}
}

func BenchmarkCreatesAt64Clients(b *testing.B) {
	load(b, func(n uint64) *wire.Message {
		m := write(fmt.Sprint("user-", n), shard.Create, 1)
		binary.BigEndian.PutUint64(m.Request[8:], n+1)
		return m
	}, shard.Created)
}

func BenchmarkGetsAt64Clients(b *testing.B) {
	load(b, func(n uint64) *wire.Message {
		m := write(fmt.Sprint("user-", n), shard.Create, 1)
		return &wire.Message{Kind: wire.Get, ID: 1, Shard: m.Shard, Record: m.Record}
	}, shard.Missing)
}
