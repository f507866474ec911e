package rest

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"tandem/internal/host"
	"tandem/router"
	"tandem/wire"
)

// timingIfSlow returns the timing of a count or a list, or nil if it was not slow.
func timingIfSlow(service *Service, c *call) *router.Timing {
	elapsed := host.Clock() - c.start
	if elapsed < int64(service.Config.SlowRequest) {
		return nil
	}

	remainder := router.Phase{Name: router.PhaseGateway, Duration: elapsed - router.TotalTime(c.phases)}
	return &router.Timing{Start: c.start, Duration: elapsed, Phases: append(c.phases, remainder)}
}

// logRequest logs a request that failed or was slow, with a breakdown of its time. Failures and slow requests have
// separate rate limits in the log.
func logRequest(service *Service, r *http.Request, requestID string, resp *response) {
	timing, status := resp.timing, recordedStatus(resp)

	var message string
	switch {
	case status >= http.StatusInternalServerError:
		if !service.failureLog.Allow() {
			return
		}
		message = "request failed"
	case timing != nil && timing.Duration >= int64(service.Config.SlowRequest) && service.slowLog.Allow():
		message = "slow request"
	default:
		return
	}

	attrs := []any{"method", r.Method, "path", r.URL.Path, "status", status, "request", requestID}
	if resp.detail != "" {
		attrs = append(attrs, "reason", resp.detail)
	}
	if id := traceID(r.Header); id != "" {
		attrs = append(attrs, "trace", id)
	}
	if timing != nil {
		attrs = append(attrs, "took", time.Duration(timing.Duration))
		attrs = append(attrs, attemptAttrs(timing)...)
		attrs = append(attrs, phasesAttr(timing.Phases))
	}

	service.Log.Warn(message, attrs...)
}

// attemptAttrs returns the log attributes that describe the attempts of a get or a write. A count or a list has none.
func attemptAttrs(timing *router.Timing) []any {
	if timing.Message == nil {
		return nil
	}

	attrs := []any{"shard", timing.Message.Shard, "tries", timing.Attempts}
	if timing.Responded {
		attrs = append(attrs, "node", timing.Node)
	}
	if timing.Message.Kind == wire.Write { // the nodes log a write under this id, not under X-Request-Id
		attrs = append(attrs, "write", uuid.UUID(timing.Message.Request))
	}
	if timing.LastError != router.ErrNotAttempted {
		attrs = append(attrs, "earlier", timing.LastError.Error())
	}
	return attrs
}

// phasesAttr returns a log group with the total duration of the phases of each name, in order of first occurrence.
func phasesAttr(phases []router.Phase) slog.Attr {
	var totals []slog.Attr
	for _, phase := range phases {
		duration := time.Duration(phase.Duration)
		if i := slices.IndexFunc(totals, func(total slog.Attr) bool { return total.Key == phase.Name }); i >= 0 {
			totals[i] = slog.Duration(phase.Name, totals[i].Value.Duration()+duration)
		} else {
			totals = append(totals, slog.Duration(phase.Name, duration))
		}
	}
	return slog.GroupAttrs("spent", totals...)
}

// traceID returns the trace id in a request's Traceparent header, or "" if the header is missing or invalid.
func traceID(header http.Header) string {
	parent := propagation.TraceContext{}.Extract(context.Background(), propagation.HeaderCarrier(header))
	if span := trace.SpanContextFromContext(parent); span.IsValid() {
		return span.TraceID().String()
	}
	return ""
}
