package main

import (
	"context"
	"time"

	"tandem/gateway/audit"
	"tandem/gateway/tracing"
)

// flushTimeout limits the wait for the audit log and the trace collector at exit.
const flushTimeout = 3 * time.Second

// flushLogs writes the rest of the audit log and sends the remaining spans.
func flushLogs(auditLog *audit.Log, traces *tracing.Tracer) {
	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()

	if auditLog != nil {
		audit.Flush(ctx, auditLog)
	}
	if traces != nil {
		_ = traces.Flush(ctx) // losing spans must not fail the shutdown
	}
}
