package tracing

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestOpenNeedsCollectorAndSupportedProtocol(t *testing.T) {
	if traces, err := Open("", slog.Default()); traces != nil || err != nil {
		t.Errorf("found %v, %v", traces, err)
	}
	t.Setenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "http://127.0.0.1:1")
	t.Setenv("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc")
	if _, err := Open("", slog.Default()); err == nil || !strings.Contains(err.Error(), "OTEL_EXPORTER_OTLP_PROTOCOL: expected http/protobuf") {
		t.Errorf("found %v", err)
	}
}

func TestVariablesForTracesOverrideTheGeneralOnes(t *testing.T) {
	received := make(chan string, 1)
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		received <- r.URL.Path + " " + r.Header.Get("Content-Type")
	}))
	defer collector.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.URL)

	for _, c := range []struct{ general, traces, endpoint, want string }{
		{"grpc", "http/protobuf", collector.URL + "/own", "/own application/x-protobuf"},
		{"http/protobuf", "HTTP/JSON", "", "/v1/traces application/json"},
		{"http/json", "", "", "/v1/traces application/json"},
		{"grpc", "HTTP/Protobuf", "", "/v1/traces application/x-protobuf"},
	} {
		t.Setenv("OTEL_EXPORTER_OTLP_PROTOCOL", c.general)
		t.Setenv("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", c.traces)
		t.Setenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", c.endpoint)
		traces, err := Open("", slog.Default())
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}

		_, span := traces.gateway.Start(t.Context(), "request")
		span.End()
		if err = traces.Flush(t.Context()); err != nil || len(received) == 0 {
			t.Fatalf("%+v: nothing was exported: %v", c, err)
		}
		if got := <-received; got != c.want {
			t.Errorf("%+v: found %s", c, got)
		}
	}

	t.Setenv("OTEL_TRACES_EXPORTER", "None")
	if traces, err := Open("", slog.Default()); traces != nil || err != nil {
		t.Errorf("turned off: found %v, %v", traces, err)
	}
}
