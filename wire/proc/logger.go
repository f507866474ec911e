package proc

import (
	"context"
	"log/slog"
	"sync/atomic"
)

// LogSettings are the logging flags.
type LogSettings struct {
	LogFormat string `name:"log-format" help:"Log format: text or json." default:"text" enum:"text,json"`
	LogLevel  string `name:"log-level" help:"Minimum level to log: debug, info, warn or error." default:"info" enum:"debug,info,warn,error"`
}

// SetLog changes the log format and level, including for loggers that already exist.
func SetLog(o Output, s LogSettings) {
	_ = o.level.UnmarshalText([]byte(s.LogLevel)) // the flag's enum allows only valid levels
	o.format.Store(&s.LogFormat)
	SetReports(o, s.LogFormat)
}

// handler is a slog.Handler whose format can change at run time.
type handler struct {
	format     *atomic.Pointer[string]
	text, json slog.Handler
}

func newHandler(o Output) slog.Handler {
	options := &slog.HandlerOptions{Level: o.level}
	return handler{o.format, slog.NewTextHandler(o, options), slog.NewJSONHandler(o, options)}
}

// Enabled implements slog.Handler.
func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.text.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, record slog.Record) error {
	if *h.format.Load() == "json" {
		return h.json.Handle(ctx, record)
	}
	return h.text.Handle(ctx, record)
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.format, h.text.WithAttrs(attrs), h.json.WithAttrs(attrs)}
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.format, h.text.WithGroup(name), h.json.WithGroup(name)}
}
