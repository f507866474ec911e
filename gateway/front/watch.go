package front

import (
	"errors"
	"net/http"
	"os"
	"time"

	"tandem/wire/api"
)

// Prolong gives the handler of a request without a body more time to respond. It returns a channel that is closed if
// the client leaves meanwhile (see api.HalfCloseGrace). The handler must call stop before it returns.
func Prolong(w http.ResponseWriter, r *http.Request, by time.Duration) (gone <-chan struct{}, stop func()) {
	client, plain := w.(Writer)
	if !plain {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(by + WriteTimeout))
		return r.Context().Done(), func() {}
	}

	// Nothing reads a connection on the fast path while its handler runs. So watch it with a read of its own, which
	// stop interrupts by expiring the read deadline.
	closed := make(chan struct{}) // the client has closed its side
	ended := make(chan struct{})  // the read has returned
	_ = client.SetReadDeadline(time.Time{})
	watch := time.AfterFunc(api.HalfCloseGrace, func() {
		defer close(ended)
		// As in net/http, a client that pipelines another request counts as present.
		if _, err := client.State.in.Peek(1); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			close(closed)
		}
	})

	return closed, func() {
		if hasBegun := !watch.Stop(); hasBegun {
			_ = client.SetReadDeadline(time.Now())
			<-ended
		}
		_ = client.SetReadDeadline(time.Now().Add(idleTimeout))
	}
}
