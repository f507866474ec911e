package links

import (
	"fmt"
	"runtime"
	"time"

	"tandem/node/bus"
	"tandem/wire"
	"tandem/wire/proc"
)

// sendData starts the reader of a data connection, and writes to the connection until it fails. Queued frames are
// batched into one system call.
func sendData(e endpoint) error {
	link := e.link
	codec := e.conn.Codec.WithBuffers()

	failed := make(chan error, 1)
	go readData(e, failed)

	ping := time.NewTimer(proc.UntilBeat(proc.Clock(), pingInterval))
	defer ping.Stop()

	var frames []byte
	var armed time.Time // when the write deadline was last set
	for {
		frames = frames[:0]

		var batch []bus.Outbound
		select {
		case err := <-failed:
			return err
		case n := <-link.Break:
			if n == e.stream {
				return fmt.Errorf("%w: the peer is too far behind in replication, or its log has a gap; reconnecting",
					errPeer)
			}
		case <-ping.C:
			if !isCurrent(&e) {
				return errRemoved
			}
			ping.Reset(proc.UntilBeat(proc.Clock(), pingInterval))
			frames = codec.AppendFrame(frames, &wire.Message{Kind: wire.Ping, ID: uint64(proc.Clock())})
		case batch = <-link.Out:
		}

		if batch != nil || len(link.Out) == 0 {
			runtime.Gosched() // lets other senders queue frames, so that one socket write carries them all
		}

		for more := batch != nil; more; {
			for _, out := range batch {
				if out.Stream != e.stream {
					continue
				}
				if out.Message != nil {
					frames = codec.AppendFrame(frames, out.Message)
				}
				frames = append(frames, out.Frames...)
			}
			if len(frames) > wire.PageBytes {
				break
			}

			select {
			case batch = <-link.Out:
			default:
				more = false
			}
		}
		if len(frames) == 0 {
			continue
		}

		if now := time.Now(); now.Sub(armed) > deadlineInterval {
			armed = now
			timeout := IdleTimeout(e.node.Config) + bus.TimeoutSlack(e.peers, e.other)
			_ = e.conn.Raw.SetWriteDeadline(now.Add(timeout))
		}
		if _, err := e.conn.Raw.Write(frames); err != nil {
			return err
		}
	}
}
