package forward

import (
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	probeTimeout = time.Second

	// The time between two probes of an aggregator that is up, and of one that is down.
	upInterval   = time.Second
	downInterval = 100 * time.Millisecond

	// logInterval is the minimum time between two warnings about an aggregator that stays down. A new mismatchError is
	// logged immediately, because only an operator can fix it.
	logInterval = 10 * time.Second
)

// watch is the loop that probes an aggregator and decides whether reads go to it. After a failed read or probe, no
// reads go there until a probe succeeds.
func watch(a Aggregator, up prometheus.Gauge, log *slog.Logger) {
	log = log.With("aggregator", a.name, "address", a.address)
	var logged time.Time
	var reason string

	for {
		_, err := get(&a, "/readyz", probeTimeout)
		if err == nil {
			if a.problem.Swap(nil) != nil {
				log.Info("reading from an aggregator")
				up.Set(1)
				logged, reason = time.Time{}, ""
			}

			select {
			case err = <-a.failures:
			case <-time.After(upInterval):
				continue
			}
		}

		a.problem.Store(new(err))
		up.Set(0)
		_, mismatched := errors.AsType[mismatchError](err)
		if !errors.Is(err, errStarting) && err.Error() != reason && (mismatched || time.Since(logged) > logInterval) {
			logged, reason = time.Now(), err.Error()
			log.Warn("cannot use an aggregator; reading its users from the shards", "error", err)
		}

		time.Sleep(downInterval)
		select {
		case <-a.failures: // discard the failure of a read that began before the aggregator was marked down
		default:
		}
	}
}
