package peer

import (
	"bufio"
	"bytes"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tandem/internal/host"
	"tandem/wire"
)

// scriptedDial returns a Path.Dial whose probes fare as the letters of a script say, over and over: p passes, s passes
// slowly, v vanishes after the handshake, h in the handshake, and n never connects.
func scriptedDial(small, full string) func(time.Duration, Options) Conn {
	scripts := map[bool]string{false: small, true: full}

	return func(_ time.Duration, o Options) Conn {
		script := scripts[o.FullSegments]
		scripts[o.FullSegments] = script[1:] + script[:1]

		ours, theirs := net.Pipe()
		switch script[0] {
		case 'n':
			return Conn{Err: &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}}
		case 'h':
			return Conn{Err: &net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}}
		case 's':
			time.Sleep(2 * quickProbe)
			fallthrough
		case 'p':
			go func() { _, _ = io.Copy(theirs, theirs) }()
		}
		return Conn{Raw: ours, In: bufio.NewReader(ours), Codec: wire.NewCodec()}
	}
}

func TestOnlyRepeatedEvidenceNamesAPath(t *testing.T) {
	for _, c := range []struct {
		name, small, full     string
		before, after, passes bool
	}{
		{name: "a pause is over", small: "p", full: "p", passes: true},
		{name: "a black hole", small: "p", full: "v", after: true},
		{name: "a black hole with TLS", small: "p", full: "h", after: true},
		{name: "a cure", small: "p", full: "p", before: true, passes: true},
		{name: "a cure far away", small: "p", full: "s", before: true},
		{name: "a freeze", small: "h", full: "h"},
		{name: "a freeze behind a black hole", small: "h", full: "h", before: true, after: true},
		{name: "lost SYNs", small: "p", full: "n"},
		{name: "loss", small: "pppv", full: "v"},
		{name: "less loss", small: "p", full: "vvp", passes: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			p := Path{Dial: scriptedDial(c.small, c.full), DropsLarge: &atomic.Bool{},
				Log: slog.New(slog.NewTextHandler(&log, nil))}
			p.DropsLarge.Store(c.before)
			pass, ended := make(chan struct{}), make(chan struct{})
			time.AfterFunc(time.Minute, func() { close(ended) })

			WatchPath(p, Conn{Codec: wire.NewCodec()}, pass, ended)

			if drops := p.DropsLarge.Load(); drops != c.after || host.IsClosed(pass) != c.passes {
				t.Errorf("%s: got named %v and replaced %v", c.name, drops, host.IsClosed(pass))
			}
			if lines := strings.Count(log.String(), "\n"); lines > 1 || (lines == 1) != (c.before != c.after) {
				t.Errorf("%s: got the log %q, want one line for a change", c.name, &log)
			}
		})
	}
}

func TestNoProbeWithFullSegments(t *testing.T) {
	for _, full := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			dials := 0
			p := Path{Dial: func(time.Duration, Options) Conn {
				dials++
				return Conn{Err: io.EOF}
			}}
			pass, ended := make(chan struct{}), make(chan struct{})
			time.AfterFunc(time.Minute, func() { close(ended) })

			WatchPath(p, Conn{Codec: wire.NewCodec(), Options: Options{FullSegments: full}}, pass, ended)

			if probed := dials > 0; probed == full {
				t.Errorf("full segments %t: got %d probes", full, dials)
			}
			if host.IsClosed(pass) {
				t.Errorf("full segments %t: the connection is replaced", full)
			}
		})
	}
}
