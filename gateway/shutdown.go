package main

import (
	"context"
	"time"

	"tandem/gateway/audit"
	"tandem/gateway/tracing"
)

// flushFor limits the wait for the audit log and the trace collector at exit.
const flushFor = 3 * time.Second

// flushLogs writes the rest of the audit log and sends the remaining spans.
func flushLogs(auditLog *audit.Log, traces *tracing.Tracer) {
	late, cancel := context.WithTimeout(context.Background(), flushFor)
	defer cancel()

	if auditLog != nil {
		audit.Flush(late, auditLog)
	}
	if traces != nil {
		_ = traces.Flush(late) // a collector that is gone has nobody to tell
	}
}
