package tracing

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"tandem/gateway/router"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/proc"
)

// Tracer is where the spans of requests go: one tracer for the gateway, and one for each node, on whose behalf the
// gateway makes spans of what the node's answer tells.
type Tracer struct {
	gateway trace.Tracer
	nodes   []trace.Tracer
	Flush   func(context.Context) error // sends what was not sent yet

	Queue   chan Request
	members []proc.Member
	layout  shard.Layout
}

// collectorVariables name a collector (OTLP exporter specification); without both there are no
// traces.
var collectorVariables = [...]string{"OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"}

// Open returns where spans go, nil if the environment names no collector. build says which program this is. The
// library reads the other OTEL_… variables. Error: proc.ErrSettings.
func Open(members []proc.Member, layout shard.Layout, build string) (*Tracer, error) {
	if os.Getenv(collectorVariables[0])+os.Getenv(collectorVariables[1]) == "" ||
		os.Getenv("OTEL_TRACES_EXPORTER") == "none" || strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true") {
		return nil, nil
	}
	for _, name := range [...]string{"OTEL_EXPORTER_OTLP_PROTOCOL", "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"} {
		if protocol := os.Getenv(name); protocol != "" && protocol != "http/protobuf" {
			return nil, fmt.Errorf("%w: %s: expected http/protobuf, found %q", proc.ErrSettings, name, protocol)
		}
	}
	exporter, err := otlptracehttp.New(context.Background())
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", proc.ErrSettings, strings.Join(collectorVariables[:], ", "), err)
	}
	batches := sdk.NewBatchSpanProcessor(exporter)
	tracer := func(service, instance string) trace.Tracer {
		is := resource.NewSchemaless(attribute.String("service.name", service),
			attribute.String("service.version", build), attribute.String("service.instance.id", instance))
		if service == "tandem-gateway" { // OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES are its own
			is, _ = resource.Merge(is, resource.Environment())
		}
		return sdk.NewTracerProvider(sdk.WithSpanProcessor(batches), sdk.WithResource(is)).Tracer("tandem")
	}
	name, _ := os.Hostname()
	t := &Tracer{gateway: tracer("tandem-gateway", name), Flush: batches.Shutdown,
		Queue: make(chan Request, tracedMost), members: members, layout: layout}
	for _, m := range members {
		t.nodes = append(t.nodes, tracer("tandem-node", m.Name))
	}
	return t, nil
}

// span is a part of a trace that is over.
type span struct {
	tracer     trace.Tracer
	name       string
	kind       trace.SpanKind
	from, till time.Time
	attributes []attribute.KeyValue
}

// add makes a span below the one of a context, and returns the context of what is below it.
func add(above context.Context, s span) context.Context {
	ctx, made := s.tracer.Start(above, s.name, trace.WithSpanKind(s.kind), trace.WithTimestamp(s.from),
		trace.WithAttributes(s.attributes...))
	made.End(trace.WithTimestamp(s.till))
	return ctx
}

// Request is a request that was answered, on its way to the loop that makes spans of it.
type Request struct {
	above                context.Context // has the span that the client's traceparent names, if there is one
	method, path         string
	Operation, ID        string
	Start, over          time.Time
	began                time.Time // of the shares in the account
	Status, NodesTouched int
	Detail               string         // of a problem
	Timing               *router.Timing // nil for none
}

// tracedMost is how many requests may wait for their spans to be made; those beyond have none.
const tracedMost = 1 << 12

// Record has spans made of a request that is answered. It never waits. d has what the
// request's route knows.
func Record(t *Tracer, r *http.Request, d Request) {
	d.above = propagation.TraceContext{}.Extract(context.Background(), propagation.HeaderCarrier(r.Header))
	d.method, d.path = r.Method, r.URL.Path
	d.over = time.Now()
	if d.Timing != nil {
		d.began = d.over.Add(time.Duration(d.Timing.Start - proc.Clock()))
	}
	select {
	case t.Queue <- d:
	default:
	}
}

// Run is the loop that makes the spans of requests: one for the gateway, and below it one for each try that was
// lost and one for the node that answered.
func Run(t *Tracer) {
	for d := range t.Queue {
		a := d.Timing
		ctx, whole := t.gateway.Start(d.above, d.method+" "+d.Operation, trace.WithSpanKind(trace.SpanKindServer),
			trace.WithTimestamp(d.Start), trace.WithAttributes(attribute.String("http.request.method", d.method),
				attribute.String("url.path", d.path), attribute.Int("http.response.status_code", d.Status),
				attribute.String("tandem.request", d.ID), attribute.Int("tandem.nodes_touched", d.NodesTouched)))
		if d.Status >= http.StatusInternalServerError {
			whole.SetStatus(codes.Error, d.Detail)
		}
		whole.End(trace.WithTimestamp(d.over))
		if a == nil || a.Message == nil {
			continue
		}
		at := d.began
		for i, s := range a.Phases {
			till := at.Add(time.Duration(s.Duration))
			if s.Name == router.PhaseGateway {
				traceNode(ctx, t, a, a.Phases[i+1:], till)
				break
			}
			add(ctx, span{t.gateway, s.Name, trace.SpanKindClient, at, till, nil})
			at = till
		}
	}
}

// traceNode makes the spans of the try that was answered. rest are the shares of the node's time, if it told them, and
// last that of the connection, half of which is taken for the way there. A node that has passed the request on is taken
// for the one that did it.
func traceNode(ctx context.Context, t *Tracer, a *router.Timing, rest []router.Phase, sent time.Time) {
	link := time.Duration(rest[len(rest)-1].Duration)
	about := []attribute.KeyValue{attribute.Int64("tandem.shard", int64(a.Message.Shard)),
		attribute.Int("tandem.tries", a.Attempts)}
	ctx = add(ctx, span{t.gateway, "ask " + t.members[a.Node].Name, trace.SpanKindClient, sent,
		sent.Add(time.Duration(router.TotalTime(rest))), about})
	if rest = rest[:len(rest)-1]; len(rest) == 0 { // it was quick, and told nothing
		return
	}
	at := sent.Add(link / 2)
	ctx = add(ctx, span{t.nodes[a.Node], "answer", trace.SpanKindServer, at, at.Add(time.Duration(router.TotalTime(rest))), about})
	first, second := shard.Pair(t.layout, int(a.Message.Shard))
	for _, s := range rest {
		tracer, kind, till := t.nodes[a.Node], trace.SpanKindInternal, at.Add(time.Duration(s.Duration))
		if s.Name == router.NodePhases[wire.TimeOfBackup] {
			tracer, kind = t.nodes[first+second-a.Node], trace.SpanKindServer
		}
		if s.Duration > 0 {
			add(ctx, span{tracer, s.Name, kind, at, till, nil})
		}
		at = till
	}
}
