package client

import (
	"context"

	"tandem/gateway/router"
)

// wavePool limits the requests in flight, and lets them reuse waves. It has only as many waves as were ever in use at
// once, so that those of a client with few callers stay in the CPU's cache.
type wavePool struct {
	slots chan struct{} // has an element for each request in flight
	idle  chan *router.Wave
}

func newPool(size int) wavePool {
	return wavePool{make(chan struct{}, size), make(chan *router.Wave, size)}
}

// take waits for a slot, which the caller must give back, and returns an idle wave or nil. The wait needs no timeout:
// callers are served in order, and those ahead end within router.ListDeadline.
func take(ctx, life context.Context, pool wavePool) (*router.Wave, error) {
	for life.Err() == nil {
		if ctx.Err() != nil {
			return nil, Error{Class: ctx.Err()}
		}

		select {
		case pool.slots <- struct{}{}: // the usual case, which is much cheaper than the select below
		default:
			select {
			case pool.slots <- struct{}{}:
			case <-ctx.Done():
				continue
			case <-life.Done():
				continue
			}
		}

		select {
		case w := <-pool.idle:
			return w, nil
		default:
			return nil, nil
		}
	}

	return nil, Error{Class: ErrClosed}
}

// giveBack frees a slot. The zero pool stands for none.
func giveBack(pool wavePool, w *router.Wave) {
	if pool.slots != nil {
		pool.idle <- w
		<-pool.slots
	}
}
