// Package otelhttp is a stub for OpenTelemetry's HTTP instrumentation; see the replace directive in Cube's go.mod.
//
// The Docker SDK always wraps its transport for tracing and has no option to disable this. Cube configures no tracer,
// so the real package would record nothing and add 1 MB to the binary. This package only defines the identifiers that
// the SDK uses. The build fails if a newer SDK needs more.
package otelhttp

import "net/http"

// Option is a setting for tracing. All options are ignored.
type Option struct{}

// WithSpanNameFormatter returns an option that has no effect.
func WithSpanNameFormatter(func(string, *http.Request) string) Option { return Option{} }

// WithTracerProvider returns an option that has no effect.
func WithTracerProvider(any) Option { return Option{} }

// NewTransport returns base unchanged.
func NewTransport(base http.RoundTripper, _ ...Option) http.RoundTripper { return base }
