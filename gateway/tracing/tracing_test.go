package tracing

import (
	"strings"
	"testing"

	"tandem/shard"
)

func TestOpenNeedsCollectorAndSupportedProtocol(t *testing.T) {
	if traces, err := Open(nil, shard.Layout{}, ""); traces != nil || err != nil {
		t.Errorf("found %v, %v", traces, err)
	}
	t.Setenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "http://127.0.0.1:1")
	t.Setenv("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc")
	if _, err := Open(nil, shard.Layout{}, ""); err == nil || !strings.Contains(err.Error(), "OTEL_EXPORTER_OTLP_PROTOCOL: expected http/protobuf") {
		t.Errorf("found %v", err)
	}
}
