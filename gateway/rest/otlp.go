package rest

import (
	"context"
	"log/slog"
	"net/url"
	"os"
	"slices"
	"strings"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	sdk "go.opentelemetry.io/otel/sdk/trace"
)

// otlpEncodings maps the supported values of OTEL_EXPORTER_OTLP_PROTOCOL to their payload encodings.
var otlpEncodings = map[string]otlptracehttp.Encoding{"": otlptracehttp.EncodingProtobuf,
	"http/protobuf": otlptracehttp.EncodingProtobuf, "http/json": otlptracehttp.EncodingJSON}

// openExporter returns the exporter that the OTEL_* variables describe. It returns nil if they name no collector, turn
// tracing off or cannot be used. The OpenTelemetry library itself reads the remaining OTEL_* variables.
func openExporter(log *slog.Logger) sdk.SpanExporter {
	named := strings.ToLower(os.Getenv("OTEL_TRACES_EXPORTER"))
	exporters := strings.Fields(strings.ReplaceAll(named, ",", " "))
	disabled := slices.Equal(exporters, []string{"none"}) || strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true")
	endpointName, endpoint := otlpVariable("ENDPOINT")
	if endpoint == "" || disabled {
		return nil
	}

	// The OpenTelemetry specification requires an unknown exporter name to be logged and ignored.
	if slices.ContainsFunc(exporters, func(name string) bool { return name != "otlp" }) {
		log.Warn("OTEL_TRACES_EXPORTER: expected otlp or none; using otlp", "found", exporters)
	}
	if u, err := url.Parse(endpoint); err != nil || u.Host == "" {
		log.Warn(endpointName + ": expected a URL such as http://host:4318; traces will not reach the collector")
	}

	protocolName, protocol := otlpVariable("PROTOCOL")
	encoding, isSupported := otlpEncodings[strings.ToLower(protocol)]
	if !isSupported {
		log.Warn(protocolName+": expected http/protobuf or http/json; running without traces", "found", protocol)
		return nil
	}

	exporter, err := otlptracehttp.New(context.Background(), otlptracehttp.WithEncoding(encoding))
	if err != nil {
		log.Warn(endpointName+": cannot use the collector; running without traces", "error", err)
		return nil
	}
	return exporter
}

// otlpVariable returns the environment variable that sets an exporter option: OTEL_EXPORTER_OTLP_TRACES_<option> if
// that is not empty, and otherwise OTEL_EXPORTER_OTLP_<option>.
func otlpVariable(option string) (name, value string) {
	name = "OTEL_EXPORTER_OTLP_TRACES_" + option
	if strings.TrimSpace(os.Getenv(name)) == "" {
		name = "OTEL_EXPORTER_OTLP_" + option
	}
	return name, strings.TrimSpace(os.Getenv(name))
}
