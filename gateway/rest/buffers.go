package rest

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tandem/gateway/api"
	"tandem/gateway/front"
	"tandem/gateway/router"
	"tandem/wire/proc"
)

// The response to a list or a batch stays in memory until the client has read it, so it reserves its size from a budget
// (--buffered-mb). Small responses have their own budget, which slow readers of long responses cannot exhaust.

const (
	maxSmallResponse = 256 << 10
	writeChunkBytes  = 64 << 10
	writeGracePeriod = time.Second // extra time for a client to read, beyond what --slow-kb allows
)

// reservation is a message to runBudgets. It is sent twice: first to request buffer space, then with release set,
// either to return the space or to cancel the request.
type reservation struct {
	bytes   int
	granted chan struct{} // buffered; also identifies the reservation
	release bool
}

// bufferBudget is the buffer space for one size class of responses.
type bufferBudget struct {
	limit, used int
	queue       []reservation // reservations that wait for space, oldest first
	gauge       prometheus.Gauge
}

// longBudgetBytes returns the budget for responses above maxSmallResponse: three quarters of the total.
func longBudgetBytes(config Config) int { return config.UnreadMB << 20 / 4 * 3 }

// runBudgets is the goroutine that owns the buffer budgets for small and for long responses.
func runBudgets(reservations <-chan reservation, small, long bufferBudget) {
	for r := range reservations {
		if r.bytes <= maxSmallResponse {
			small = applyReservation(small, r)
		} else {
			long = applyReservation(long, r)
		}
	}
}

// applyReservation queues, cancels or releases a reservation. It then grants waiting ones in order, while they fit.
func applyReservation(budget bufferBudget, r reservation) bufferBudget {
	i := slices.IndexFunc(budget.queue, func(queued reservation) bool { return queued.granted == r.granted })
	switch {
	case !r.release:
		budget.queue = append(budget.queue, r)
	case i >= 0:
		budget.queue = slices.Delete(budget.queue, i, i+1)
	default:
		budget.used -= r.bytes
	}

	for len(budget.queue) > 0 && budget.used+budget.queue[0].bytes <= budget.limit {
		budget.used += budget.queue[0].bytes
		budget.queue[0].granted <- struct{}{}
		budget.queue = slices.Delete(budget.queue, 0, 1)
	}

	budget.gauge.Set(float64(budget.used))
	return budget
}

// reserve waits for buffer space until deadline, on the boot-time clock. It returns the reservation to send to
// service.reservations when the space is no longer needed, or an error response.
func reserve(service *Service, bytes int, deadline int64) (*reservation, *response) {
	if limit := longBudgetBytes(service.Config); bytes > limit {
		detail := fmt.Sprintf("use a smaller limit: this page has %d bytes, and the maximum is %d", bytes, limit)
		return nil, newProblem(http.StatusBadRequest, "page too large", api.FieldError{Field: "limit", Detail: detail})
	}

	if proc.Clock() >= deadline { // the time ran out before this call, so do not report full buffers
		detail := fmt.Sprintf("%v: no time is left to send %d bytes of users; retry, or use a smaller limit",
			router.ErrDeadline, bytes)
		return nil, newProblem(http.StatusServiceUnavailable, detail)
	}

	r := &reservation{bytes: bytes, granted: make(chan struct{}, 1)}
	service.reservations <- *r
	r.release = true

	timeout := time.NewTimer(time.Duration(deadline - proc.Clock()))
	defer timeout.Stop()

	select {
	case <-r.granted:
		return r, nil
	case <-timeout.C:
		service.reservations <- *r
		service.Metrics.BufferFull.Inc()
		return nil, newProblem(http.StatusServiceUnavailable, "response buffers are full because of slow clients (--buffered-mb)")
	}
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
