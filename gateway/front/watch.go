package front

import (
	"errors"
	"net/http"
	"os"
	"time"
)

// Prolong gives the handler of a request without a body more time to respond. It returns a channel that is closed if
// the client leaves meanwhile. The handler must call stop before it returns.
func Prolong(w http.ResponseWriter, r *http.Request, by time.Duration) (gone <-chan struct{}, stop func()) {
	client, plain := w.(Writer)
	if !plain {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(by + WriteTimeout))
		return r.Context().Done(), func() {}
	}

	closed, ended := make(chan struct{}), make(chan struct{})
	_ = client.SetReadDeadline(time.Time{})
	go func() {
		defer close(ended)
		// As in net/http, a client that pipelines another request counts as present.
		if _, err := client.State.in.Peek(1); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			close(closed)
		}
	}()

	return closed, func() {
		_ = client.SetReadDeadline(time.Now())
		<-ended
		_ = client.SetReadDeadline(time.Now().Add(idleTimeout))
	}
}
