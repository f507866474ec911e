package router

import (
	"bufio"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"tandem/shard"
	"tandem/wire"
)

// The node sends nothing, so only its kernel's acknowledgements show that it is reading.
func TestAPingOutlastsItsTimeoutOnlyWhileTheBytesBeforeItMove(t *testing.T) {
	const frames, tick = 30, 250 * time.Millisecond
	large := &wire.Message{Kind: wire.Get, Record: shard.Record{ID: strings.Repeat("a", 60<<10)}}

	for name, reads := range map[string]bool{"a slow node": true, "a frozen node": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			link := testLink()
			link.tick = tick
			theirs, ended := connectLink(t, link, 0)
			if err := theirs.(*net.TCPConn).SetReadBuffer(128 << 10); err != nil {
				t.Fatal(err)
			}
			replies := make(chan reply, frames)
			for range frames {
				link.requests <- request{message: large, reply: replies}
			}

			for in, i := bufio.NewReader(theirs), 0; reads && i < frames*2/3; i++ {
				time.Sleep(tick / 2)
				if readOne(t, in); len(replies) > 0 {
					t.Fatalf("after %d frames: got %v", i, <-ended)
				}
			}
			if err := <-ended; !errors.Is(err, errSilent) && !isTimeout(err) {
				t.Errorf("once nothing is read: got %v, want a timeout", err)
			}
		})
	}
}
