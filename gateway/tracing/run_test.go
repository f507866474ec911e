package tracing

import (
	"context"
	"slices"
	"testing"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"tandem/gateway/router"
	"tandem/wire"
)

// A request whose deadline passed before its first attempt has a gateway phase, but no node.
func TestRequestThatWasNeverSentIsTraced(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	tracer := &Tracer{gateway: sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder)).Tracer("test"),
		Queue: make(chan Request, 1)}
	timing := &router.Timing{Message: &wire.Message{}, Phases: []router.Phase{{Name: router.PhaseGateway, Duration: 5}}}
	tracer.Queue <- Request{Operation: "get", Timing: timing, parent: context.Background(), method: "GET"}
	close(tracer.Queue)
	Run(tracer)

	var names []string
	for _, s := range recorder.Ended() {
		names = append(names, s.Name())
	}
	if want := []string{"GET get", router.PhaseGateway}; !slices.Equal(names, want) {
		t.Errorf("got the spans %q, want %q", names, want)
	}
}
