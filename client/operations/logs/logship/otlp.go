package logship

import (
	"strconv"

	collectorpb "go.opentelemetry.io/proto/slim/otlp/collector/logs/v1"
	commonpb "go.opentelemetry.io/proto/slim/otlp/common/v1"
	logspb "go.opentelemetry.io/proto/slim/otlp/logs/v1"
	resourcepb "go.opentelemetry.io/proto/slim/otlp/resource/v1"
	"google.golang.org/protobuf/proto"

	"cube/internal/lib/otlp"
	"cube/internal/lib/version"
)

func otlpFormat() httpFormat {
	return httpFormat{path: otlp.LogsPath, contentType: otlp.ContentType, request: otlpRequest, rejected: otlpRejected,
		errorText: otlp.ErrorText}
}

// otlpRequest uses OpenTelemetry's semantic conventions where they exist. The slot and the instance ID are attributes
// of each record, because receivers such as Loki index resource attributes.
func otlpRequest(lines []line) ([]byte, error) {
	var request collectorpb.ExportLogsServiceRequest
	for _, group := range groupLines(lines, func(l Labels) Labels { return l }) {
		from := group[0].labels
		var attributes [2][]*commonpb.KeyValue
		for _, s := range []stream{stdout, stderr} {
			attributes[s] = []*commonpb.KeyValue{otlp.String("log.iostream", s.String()),
				otlp.String("cube.slot", strconv.Itoa(int(from.Slot))), otlp.String("cube.instance", from.Instance)}
			if from.Part != "" {
				attributes[s] = append(attributes[s], otlp.String("cube.container", from.Part))
			}
		}
		logs := &logspb.ScopeLogs{Scope: otlp.Scope(version.Number)}
		for _, l := range group {
			logs.LogRecords = append(logs.LogRecords, &logspb.LogRecord{TimeUnixNano: uint64(l.at.UnixNano()),
				Body: otlp.Value(l.text), Attributes: attributes[l.stream]})
		}
		request.ResourceLogs = append(request.ResourceLogs, &logspb.ResourceLogs{
			Resource: &resourcepb.Resource{Attributes: []*commonpb.KeyValue{
				otlp.String("service.namespace", from.Namespace), otlp.String("service.name", from.Job),
				otlp.String("cube.task", from.Task), otlp.String("host.name", from.Node),
			}},
			ScopeLogs: []*logspb.ScopeLogs{logs},
		})
	}
	return proto.Marshal(&request)
}

func otlpRejected(_ int, body []byte, sent int) (lines int, reason string) {
	var response collectorpb.ExportLogsServiceResponse
	if proto.Unmarshal(body, &response) != nil {
		return 0, "" // The status says that the lines have arrived, whatever the body is.
	}
	partial := response.GetPartialSuccess()
	return int(min(partial.GetRejectedLogRecords(), int64(sent))), partial.GetErrorMessage()
}
