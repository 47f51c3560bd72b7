// Package otelhttp takes the place of OpenTelemetry's HTTP instrumentation; see the replace directive in Cube's go.mod.
//
// The Docker SDK always wraps its transport for tracing and has no option to leave that out. Cube configures no tracer,
// so the real package would record nothing and add 1 MB to the binary. This package has only the names that the SDK
// uses. If a new version of the SDK needs another one, the build fails.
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
