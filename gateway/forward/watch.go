package forward

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tandem/wire/api"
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
func watch(a Aggregator, up, stale prometheus.Gauge, log *slog.Logger) {
	log = log.With("aggregator", a.name, "address", a.address)

	// The last warning since the aggregator was up.
	var warnedAt time.Time
	var warnedOf string

	for {
		reply, err := send(&a, http.MethodGet, "/readyz", probeTimeout)
		var readiness api.AggregatorReadiness
		_ = json.Unmarshal(reply.Body, &readiness) // the headers decide; the body is only for operators
		a.expires.Store(&readiness.Expires)
		noteStaleness(&a, reply, readiness.Checks, stale, log)

		// While the aggregator is up, wait for the next probe or a failed read.
		if err == nil {
			if a.problem.Swap(nil) != nil {
				log.Info("reading from an aggregator")
				up.Set(1)
				warnedAt, warnedOf = time.Time{}, ""
			}

			select {
			case err = <-a.failures:
			case <-time.After(upInterval):
				continue
			}
		}

		// It is down.
		a.problem.Store(new(err))
		up.Set(0)
		_, mismatched := errors.AsType[mismatchError](err)
		isNews := !errors.Is(err, errStarting) && err.Error() != warnedOf
		if isNews && (mismatched || time.Since(warnedAt) > logInterval) {
			warnedAt, warnedOf = time.Now(), err.Error()
			log.Warn("cannot use an aggregator; reading its users from the shards", "error", err)
		}

		time.Sleep(downInterval)
		select {
		case <-a.failures: // discard the failure of a read that began before the aggregator was marked down
		default:
		}
	}
}

// noteStaleness publishes whether a probe found stale shards. That is only for operators: each read's reply says
// whether its own shard is stale, so the other shards keep being served.
func noteStaleness(a *Aggregator, probe Reply, checks []api.CheckResult, stale prometheus.Gauge, log *slog.Logger) {
	if !probe.Disconnected {
		stale.Set(0)
		wasStale := a.stale.Swap(nil) != nil
		if hasResponded := probe.Status != 0; wasStale && hasResponded {
			log.Info("an aggregator is no longer stale")
		}
		return
	}

	reason := "it does not receive the feed"
	for _, check := range checks {
		if check.Name == api.AggregatorFeedCheck {
			reason = check.Reason
		}
	}

	stale.Set(1)
	if a.stale.Swap(&reason) == nil {
		log.Warn("an aggregator is stale; reading the affected users from the shards", "reason", reason)
	}
}
