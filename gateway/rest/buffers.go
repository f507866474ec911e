package rest

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"tandem/gateway/front"
	"tandem/gateway/metrics"
	"tandem/internal/host"
	"tandem/router"
	"tandem/wire/api"
)

// The response to a list or a batch stays in memory until the client has read it, so it reserves its size from a budget
// (--buffered-mb). Small responses have their own budget, which slow readers of long responses cannot exhaust.

const (
	maxSmallResponse = 256 << 10   // in bytes
	writeChunkBytes  = 64 << 10    // a long body is written in parts of this size, each with its own deadline
	writeGracePeriod = time.Second // extra time for a client to read, beyond what --slow-kb allows
)

// bufferBudget is the buffer space for one size class of responses. Waiting reservations are granted in order.
type bufferBudget struct {
	space *semaphore.Weighted // in bytes
	used  prometheus.Gauge
}

// reservation is the part of a budget that one response holds.
type reservation struct {
	budget *bufferBudget
	bytes  int64
}

// newBufferBudget returns the budget for the size class that the metrics label as size.
func newBufferBudget(m metrics.Metrics, size string, limit int) *bufferBudget {
	m.BufferedMax.WithLabelValues(size).Set(float64(limit))
	return &bufferBudget{space: semaphore.NewWeighted(int64(limit)), used: m.Buffered.WithLabelValues(size)}
}

// longBudgetBytes returns the budget for responses above maxSmallResponse: three quarters of the total.
func longBudgetBytes(config Config) int { return (config.UnreadMB << 20) / 4 * 3 }

// reserveBy returns until when a response that is already in memory may wait for reserve. It gets no patience, during
// which such responses would pile up outside the budget.
func reserveBy(service *Service, deadline int64) int64 {
	return min(deadline, host.Clock()+int64(service.Config.Deadline))
}

// reserve waits for buffer space until deadline, on the boot-time clock. It returns the reservation to release when the
// space is no longer needed, or an error response.
func reserve(service *Service, bytes int, deadline int64) (*reservation, *response) {
	if limit := longBudgetBytes(service.Config); bytes > limit {
		detail := fmt.Sprintf("use a smaller limit: this page has %d bytes, and the maximum is %d", bytes, limit)
		return nil, newProblem(api.CodeInvalidParameter, "page too large", api.FieldError{Field: "limit", Detail: detail})
	}

	if host.Clock() >= deadline { // the time ran out before this call, so do not report full buffers
		detail := fmt.Sprintf("%v: no time is left to send %d bytes of users; retry, or use a smaller limit",
			router.ErrDeadline, bytes)
		return nil, newProblem(api.CodeOverloaded, detail)
	}

	r := &reservation{budget: service.smallBuffers, bytes: int64(bytes)}
	if bytes > maxSmallResponse {
		r.budget = service.longBuffers
	}

	if !r.budget.space.TryAcquire(r.bytes) { // this saves a timer unless the budget is exhausted
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(deadline-host.Clock()))
		defer cancel()

		if r.budget.space.Acquire(ctx, r.bytes) != nil {
			service.Metrics.BufferFull.Inc()
			return nil, newProblem(api.CodeOverloaded,
				"response buffers are full because of slow clients (--buffered-mb)")
		}
	}
	r.budget.used.Add(float64(r.bytes))

	return r, nil
}

// release returns a reservation's space to its budget.
func release(r *reservation) {
	r.budget.used.Sub(float64(r.bytes))
	r.budget.space.Release(r.bytes)
}

// writePaced writes a body in chunks. It fails if the client reads less than minKBPerSecond after writeGracePeriod, or
// needs more than front.WriteTimeout in total, so that a slow client cannot keep its reservation for long.
func writePaced(w http.ResponseWriter, body []byte, minKBPerSecond int) error {
	controller := http.NewResponseController(w)
	start := time.Now()

	for sent := 0; sent < len(body); {
		if len(body) > writeChunkBytes {
			allowed := writeGracePeriod + time.Duration(sent)*time.Second/time.Duration(minKBPerSecond<<10)
			// SetWriteDeadline fails only for the response recorder of a test.
			_ = controller.SetWriteDeadline(start.Add(min(allowed, front.WriteTimeout)))
		}

		n, err := w.Write(body[sent:min(sent+writeChunkBytes, len(body))])
		if err != nil {
			return err
		}
		sent += n
	}

	return nil
}
