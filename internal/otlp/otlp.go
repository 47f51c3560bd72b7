// Package otlp defines the JSON encoding of the OpenTelemetry protocol (OTLP/HTTP) for the logs and traces that Cube
// exports. The official SDK would add about 4 MB to the binary.
//
// See https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding.
package otlp

import (
	"strconv"
	"time"
)

// Resource identifies the source of logs or spans.
type Resource struct {
	Attributes []Attribute `json:"attributes"`
}

// Scope identifies the program that exported logs or spans.
type Scope struct {
	Name    string `json:"name"`
	Version string `json:"version,omitempty"`
}

// Attribute is a key-value pair.
type Attribute struct {
	Key   string `json:"key"`
	Value Value  `json:"value"`
}

// Value is an attribute's value or a log record's body. Cube only sends strings.
type Value struct {
	String string `json:"stringValue"`
}

// String returns an attribute with a string value.
func String(key, value string) Attribute {
	return Attribute{Key: key, Value: Value{String: value}}
}

// UnixNano formats a timestamp. OTLP encodes 64-bit integers as strings, because JSON numbers would lose precision.
func UnixNano(t time.Time) string {
	return strconv.FormatInt(t.UnixNano(), 10)
}
