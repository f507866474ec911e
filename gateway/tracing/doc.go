// Package tracing turns the timing of finished requests into spans, and exports them over OTLP.
package tracing
