package otlp

// TracesPath is the path at which a collector accepts Traces.
const TracesPath = "/v1/traces"

// Traces is the body of a request to TracesPath.
type Traces struct {
	ResourceSpans []ResourceSpans `json:"resourceSpans"`
}

// ResourceSpans holds the spans from one source.
type ResourceSpans struct {
	Resource   Resource     `json:"resource"`
	ScopeSpans []ScopeSpans `json:"scopeSpans"`
}

// ScopeSpans holds the spans that one program exported.
type ScopeSpans struct {
	Scope Scope  `json:"scope"`
	Spans []Span `json:"spans"`
}

// Span is one operation in a trace. Unlike other binary fields in OTLP, IDs are encoded in hex rather than base64.
type Span struct {
	TraceID      string      `json:"traceId"` // 32 hex digits
	SpanID       string      `json:"spanId"`  // 16 hex digits
	ParentSpanID string      `json:"parentSpanId,omitempty"`
	Name         string      `json:"name"`
	Kind         int         `json:"kind"`
	Start        string      `json:"startTimeUnixNano"` // see UnixNano
	End          string      `json:"endTimeUnixNano"`
	Attributes   []Attribute `json:"attributes,omitempty"`
	Status       Status      `json:"status,omitzero"`
}

// Status is the outcome of a span. The zero value means that no error occurred.
type Status struct {
	Code    int    `json:"code"`
	Message string `json:"message,omitempty"`
}

// OTLP requires enum values to be sent as numbers, not as names.
const (
	SpanKindInternal = 1
	StatusError      = 2
)
