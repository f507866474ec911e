package main

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"tandem/node/admin"
	"tandem/shard"
)

// A client that watches a user sees that user's writes, even after closing its sending side. Its slot is freed when it
// disconnects.
func TestWatchShowsWrites(t *testing.T) {
	wirings := startCluster(t)
	id := "13AE742"
	lead := wirings[leaderOf(id)]
	raw, err := net.Dial("tcp", lead.Config.Listen)
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	_ = raw.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprintln(raw, "watch id "+id)
	_ = raw.(*net.TCPConn).CloseWrite()
	in, client := bufio.NewReader(raw), connect(t, lead)
	hear := func() string {
		for {
			text, err := in.ReadString('\n')
			if err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(text, `"event":"alive"`) && !strings.Contains(text, `"event":"health"`) {
				return text
			}
		}
	}
	if text := hear(); !strings.Contains(text, `"event":"watching"`) {
		t.Fatalf("got first line %s, want the event watching", text)
	}
	other := 0 // another user with the same leader
	for leaderOf(fmt.Sprint(other)) != leaderOf(id) {
		other++
	}
	client.must(shard.Created, write(fmt.Sprint(other), shard.Create, 1))
	client.must(shard.Created, write(id, shard.Create, 2))
	client.must(shard.Updated, write(id, shard.Update, 3))
	for _, op := range []string{"create", "update"} {
		if text := hear(); !strings.Contains(text, `"op":"`+op+`","id":"`+id+`"`) {
			t.Errorf("got %s, want a %s", text, op)
		}
	}
	raw.Close()
	eventually(t, "the subscriber's slot is freed", func() bool {
		writeAll(t, client, []string{id}, shard.Update, "Ada") // the node notices the close when it sends an event
		return len(lead.Events.Slots) == 0 && !lead.Events.WantsWrites.Load()
	})
	for text, want := range map[string]string{"WATCH all": admin.WatchUsage, "WATCH shard 99": "from 0 to 5",
		"WATCH id": admin.WatchUsage, "WATCH shard x": "from 0 to 5", "WATCH id " + strings.Repeat("x", 200): "1 to 128"} {
		if got := line(t, lead, text); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want it to contain %q", text, got, want)
		}
	}
}
