// Package otlp holds the parts of the OpenTelemetry protocol (OTLP/HTTP with protobuf) that log shipping needs. Cube
// sends the messages itself, because the queue in the official SDK would hide whether a message was delivered.
//
// See https://opentelemetry.io/docs/specs/otlp/#otlphttp.
package otlp

import (
	"strings"

	commonpb "go.opentelemetry.io/proto/slim/otlp/common/v1"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/protobuf/proto"
)

// ContentType is the media type of requests.
const ContentType = "application/x-protobuf"

// LogsPath is the path at which a collector accepts logs.
const LogsPath = "/v1/logs"

// Text replaces each run of invalid UTF-8 with U+FFFD. Protobuf refuses to encode a whole message if one of its strings
// is invalid, so all text from tasks and users must pass through Text.
func Text(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

// Value returns a string value. The text may contain any bytes.
func Value(text string) *commonpb.AnyValue {
	return &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: Text(text)}}
}

// String returns an attribute with a string value. The value may contain any bytes.
func String(key, value string) *commonpb.KeyValue {
	return &commonpb.KeyValue{Key: key, Value: Value(value)}
}

// Scope identifies Cube as the program that exports logs.
func Scope(version string) *commonpb.InstrumentationScope {
	return &commonpb.InstrumentationScope{Name: "cube", Version: version}
}

// ErrorText returns the explanation in the body of an error response. A collector sends a Status message, but a proxy
// in front of it sends plain text, which is returned unchanged. Receivers don't agree on the Content-Type of a Status,
// so only the body decides.
func ErrorText(body []byte) string {
	var s status.Status
	if proto.Unmarshal(body, &s) != nil || len(s.ProtoReflect().GetUnknown()) > 0 {
		return string(body)
	}
	return s.GetMessage()
}
