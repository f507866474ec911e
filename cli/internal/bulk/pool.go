package bulk

import (
	"context"
	"sync"

	"tandem/cli/internal/command"
)

// Pool has the channels of some goroutines that send batches of the type B to a gateway.
type Pool[B any] struct {
	Batches chan B      // closing it ends the senders
	Results chan B      // the finished batches; closed when all senders have ended and settled
	Notes   chan string // messages for the user
}

// StartPool starts n senders, which pass one batch after another through send, and also end with ctx. The caller must
// receive their results and notes.
func StartPool[B any](ctx context.Context, n int, send func(*Sender, B) B) Pool[B] {
	pool := Pool[B]{make(chan B), make(chan B), make(chan string)}

	var running sync.WaitGroup
	for range n {
		running.Go(func() {
			s := NewSender(Post, command.RequestTimeout, func(note string) { pool.Notes <- note })
			defer Settle(s)

			for {
				select {
				case batch, more := <-pool.Batches:
					if !more {
						return
					}
					pool.Results <- send(s, batch)
				case <-ctx.Done(): // if reading the input blocks on an idle pipe, the batches channel is never closed
					return
				}
			}
		})
	}
	go func() {
		running.Wait()
		close(pool.Results)
	}()

	return pool
}

// Submit hands a batch to a sender. It returns false if ctx ends first.
func Submit[B any](ctx context.Context, batches chan<- B, batch B) bool {
	select {
	case batches <- batch:
		return true
	case <-ctx.Done():
		return false
	}
}
