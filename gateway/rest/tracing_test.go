package rest

import (
	"context"
	"encoding/pem"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"tandem/gateway/gatewaytest/fake"
	"tandem/router"
	"tandem/shard"
	"tandem/wire"
)

func TestTracingNeedsACollector(t *testing.T) {
	if OpenTracer("", slog.Default()) != nil {
		t.Error("got a tracer")
	}
}

func TestUnusableVariablesTurnTracingOff(t *testing.T) {
	server := httptest.NewTLSServer(nil) // only for its certificate
	server.Close()
	ca := filepath.Join(t.TempDir(), "ca.crt")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(ca, text, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://"+server.Listener.Addr().String())

	for option, value := range map[string]string{"PROTOCOL": "grpc", "CERTIFICATE": ca} {
		t.Run(option, func(t *testing.T) {
			t.Setenv("OTEL_EXPORTER_OTLP_"+option, value)

			var log strings.Builder
			if OpenTracer("", slog.New(slog.NewTextHandler(&log, nil))) != nil {
				t.Error("got a tracer")
			}
			if !strings.Contains(log.String(), "running without traces") {
				t.Errorf("got the log %q, want a warning", &log)
			}
		})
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
		traces := OpenTracer("", slog.Default())
		if traces == nil {
			t.Fatalf("%+v: got no tracer", c)
		}

		_, span := traces.gateway.Start(t.Context(), "request")
		span.End()
		if err := traces.Flush(t.Context()); err != nil || len(received) == 0 {
			t.Fatalf("%+v: nothing was exported: %v", c, err)
		}
		if got := <-received; got != c.want {
			t.Errorf("%+v: found %s", c, got)
		}
	}

	t.Setenv("OTEL_TRACES_EXPORTER", "None")
	if OpenTracer("", slog.Default()) != nil {
		t.Error("turned off: got a tracer")
	}
}

// A request whose deadline passed before its first attempt has a gateway phase, but no node.
func TestRequestThatWasNeverSentIsTraced(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	tracer := &Tracer{gateway: sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder)).Tracer("test"),
		Queue: make(chan tracedRequest, 1)}
	timing := &router.Timing{Message: &wire.Message{}, Phases: []router.Phase{{Name: router.PhaseGateway, Duration: 5}}}
	tracer.Queue <- tracedRequest{Operation: "get", Timing: timing, parent: context.Background(), method: "GET"}
	close(tracer.Queue)
	RunTracer(tracer)

	var names []string
	for _, s := range recorder.Ended() {
		names = append(names, s.Name())
	}
	if want := []string{"GET get", router.PhaseGateway}; !slices.Equal(names, want) {
		t.Errorf("got the spans %q, want %q", names, want)
	}
}

// collectedSpan is a span that the collector received.
type collectedSpan struct {
	service, trace, id, parent string
	from, till                 uint64
}

// TestTracesReachACollector checks that a request continues its client's trace with one span per hop, each nested in
// the previous one.
func TestTracesReachACollector(t *testing.T) {
	got := make(chan map[string]collectedSpan, 100)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		sent := &collector.ExportTraceServiceRequest{}
		if err != nil || r.URL.Path != "/v1/traces" || proto.Unmarshal(body, sent) != nil {
			t.Errorf("%s: %d bytes, %v", r.URL.Path, len(body), err)
		}
		spans := map[string]collectedSpan{}
		for _, from := range sent.ResourceSpans {
			about := map[string]string{}
			for _, a := range from.Resource.Attributes {
				about[a.Key] = a.Value.GetStringValue()
			}
			service := about["service.name"]
			if service == "tandem-node" {
				service = about["service.instance.id"]
			}
			for _, scope := range from.ScopeSpans {
				for _, s := range scope.Spans {
					spans[s.Name] = collectedSpan{service, string(s.TraceId), string(s.SpanId), string(s.ParentSpanId),
						s.StartTimeUnixNano, s.EndTimeUnixNano}
				}
			}
		}
		got <- spans
	}))
	defer server.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", server.URL)
	r := newRig(t, ample, ample)
	traces := OpenTracer("", r.service.Log)
	if traces == nil {
		t.Fatal("got no tracer")
	}
	w := *r.service
	nodes := *w.Router
	nodes.Config.Traced = true
	w.Router = &nodes
	w.Traces = traces
	id := r.idLedBy(1, "t")
	r.nodes[1].SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
		return fake.Reject, &wire.Message{Kind: wire.Outcome, Result: shard.Found, Touched: 1, Times: []uint64{0, 0, 3, 4}}
	})
	request := httptest.NewRequest("GET", "/api/user/"+id, nil)
	request.Header.Set("Traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
	Routes(&w).ServeHTTP(httptest.NewRecorder(), request)
	close(traces.Queue)
	RunTracer(traces)
	if err := traces.Flush(context.Background()); err != nil {
		t.Fatal(err)
	}
	spans := <-got
	above := collectedSpan{id: "\xb7\xad\x6b\x71\x69\x20\x33\x31", till: 1 << 63}
	for _, want := range []struct{ name, service string }{{"GET get", "tandem-gateway"}, {"ask db-1", "tandem-gateway"},
		{"answer", "db-1"}, {"disk", "db-1"}} {
		s := spans[want.name]
		if s.service != want.service || s.parent != above.id || s.from < above.from || s.till > above.till ||
			!strings.HasPrefix(s.trace, "\x0a\xf7\x65") {
			t.Errorf("%s: found %+v below %+v", want.name, s, above)
		}
		above = s
	}
	if backup := spans["backup"]; backup.service != "db-2" || backup.parent != spans["answer"].id {
		t.Errorf("found %+v", backup)
	}
}
