package rest

import (
	"context"
	"log/slog"
	"net/http"
	"os"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"tandem/internal/host"
	"tandem/router"
	"tandem/wire"
)

// traceQueueSize is the most finished requests that may wait for RunTracer to create their spans. Any more are not
// traced.
const traceQueueSize = 1 << 12

// Tracer creates the gateway's spans. It also creates the nodes' spans, from the timings in their responses.
type Tracer struct {
	gateway trace.Tracer
	newNode func(name string) trace.Tracer // returns a tracer whose spans belong to that node
	Flush   func(context.Context) error    // exports the remaining spans and stops the exporter

	Queue chan tracedRequest // to RunTracer
}

// OpenTracer returns a Tracer, or nil if the environment names no collector that it can use. It never fails, because
// platforms set the OTEL_* variables for all their services.
func OpenTracer(build string, log *slog.Logger) *Tracer {
	exporter := openExporter(log)
	if exporter == nil {
		return nil
	}

	// By default, the library reports failed exports at the level INFO.
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Warn("tracing failed", "error", err) }))

	batches := sdk.NewBatchSpanProcessor(exporter)
	newTracer := func(service, instance string) trace.Tracer {
		identity := resource.NewSchemaless(attribute.String("service.name", service),
			attribute.String("service.version", build), attribute.String("service.instance.id", instance))
		if service == "tandem-gateway" { // the OTEL_* variables that name a service apply only to the gateway
			identity, _ = resource.Merge(identity, resource.Environment())
		}
		return sdk.NewTracerProvider(sdk.WithSpanProcessor(batches), sdk.WithResource(identity)).Tracer("tandem")
	}

	host, _ := os.Hostname()
	return &Tracer{
		gateway: newTracer("tandem-gateway", host),
		newNode: func(name string) trace.Tracer { return newTracer("tandem-node", name) },
		Flush:   batches.Shutdown,
		Queue:   make(chan tracedRequest, traceQueueSize),
	}
}

// tracedRequest describes a finished request. The caller of recordTrace fills in the exported fields.
type tracedRequest struct {
	Operation, ID        string
	Start                time.Time
	Status, NodesTouched int
	Detail               string         // the detail text, if the response is an error
	Timing               *router.Timing // may be nil

	parent       context.Context // carries the span of the client's traceparent header, if any
	method, path string
	phasesStart  time.Time // Timing.Start on the wall clock
	end          time.Time
}

// recordTrace queues a finished request for tracing. It never blocks.
func recordTrace(t *Tracer, r *http.Request, request tracedRequest) {
	request.parent = propagation.TraceContext{}.Extract(context.Background(), propagation.HeaderCarrier(r.Header))
	request.method = r.Method
	request.path = r.URL.Path
	request.end = time.Now()
	if request.Timing != nil {
		request.phasesStart = request.end.Add(time.Duration(request.Timing.Start - host.Clock()))
	}

	select {
	case t.Queue <- request:
	default:
	}
}

// RunTracer is the loop that creates spans: one per request, with a child for each failed attempt and one for the
// attempt that got a response.
func RunTracer(t *Tracer) {
	nodes := map[string]trace.Tracer{} // by name
	for r := range t.Queue {
		attributes := trace.WithAttributes(attribute.String("http.request.method", r.method),
			attribute.String("url.path", r.path), attribute.Int("http.response.status_code", r.Status),
			attribute.String("tandem.request", r.ID), attribute.Int("tandem.nodes_touched", r.NodesTouched))
		ctx, root := t.gateway.Start(r.parent, r.method+" "+r.Operation, trace.WithSpanKind(trace.SpanKindServer),
			trace.WithTimestamp(r.Start), attributes)
		if r.Status >= http.StatusInternalServerError {
			root.SetStatus(codes.Error, r.Detail)
		}
		root.End(trace.WithTimestamp(r.end))

		if r.Timing == nil || r.Timing.Message == nil {
			continue
		}

		for _, name := range [...]string{r.Timing.Node, r.Timing.Peer} {
			if name != "" && nodes[name] == nil {
				nodes[name] = t.newNode(name)
			}
		}

		// The phases are the failed attempts, then the gateway's own time, and then the attempt that got a response.
		start := r.phasesStart
		for i, phase := range r.Timing.Phases {
			end := start.Add(time.Duration(phase.Duration))
			if phase.Name == router.PhaseGateway && r.Timing.Responded {
				traceAttempt(ctx, t, nodes, r.Timing, r.Timing.Phases[i+1:], end)
				break
			}

			addSpan(ctx, span{tracer: t.gateway, name: phase.Name, kind: trace.SpanKindClient, start: start, end: end})
			start = end
		}
	}
}

// traceAttempt creates the spans of the attempt that got a response. phases holds the phases that the node reported,
// followed by the network time. Half of the network time is placed before the node's phases, and half after them. If a
// backup relayed the request to its leader, the leader's spans are attributed to the backup.
func traceAttempt(ctx context.Context, t *Tracer, nodes map[string]trace.Tracer, timing *router.Timing,
	phases []router.Phase, sent time.Time) {
	node := timing.Node
	attributes := []attribute.KeyValue{attribute.Int64("tandem.shard", int64(timing.Message.Shard)),
		attribute.Int("tandem.tries", timing.Attempts)}
	received := sent.Add(time.Duration(router.TotalTime(phases)))
	ctx = addSpan(ctx, span{tracer: t.gateway, name: "ask " + node, kind: trace.SpanKindClient,
		start: sent, end: received, attributes: attributes})

	network := time.Duration(phases[len(phases)-1].Duration)
	phases = phases[:len(phases)-1]
	if len(phases) == 0 { // a node reports no timing for a fast request
		return
	}

	start := sent.Add(network / 2)
	responded := start.Add(time.Duration(router.TotalTime(phases)))
	ctx = addSpan(ctx, span{tracer: nodes[node], name: "answer", kind: trace.SpanKindServer,
		start: start, end: responded, attributes: attributes})

	for _, phase := range phases {
		end := start.Add(time.Duration(phase.Duration))
		child := span{tracer: nodes[node], name: phase.Name, kind: trace.SpanKindInternal, start: start, end: end}
		if phase.Name == router.NodePhases[wire.TimeOfBackup] && timing.Peer != "" {
			child.tracer = nodes[timing.Peer]
			child.kind = trace.SpanKindServer
		}

		if phase.Duration > 0 {
			addSpan(ctx, child)
		}
		start = end
	}
}

// span describes a finished span.
type span struct {
	tracer     trace.Tracer
	name       string
	kind       trace.SpanKind
	start, end time.Time
	attributes []attribute.KeyValue
}

// addSpan records a span under parent and returns the context for its children.
func addSpan(parent context.Context, s span) context.Context {
	ctx, started := s.tracer.Start(parent, s.name, trace.WithSpanKind(s.kind), trace.WithTimestamp(s.start),
		trace.WithAttributes(s.attributes...))
	started.End(trace.WithTimestamp(s.end))

	return ctx
}
