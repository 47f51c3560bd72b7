package logship

import (
	"encoding/json"
	"strconv"

	"cube/internal/otlp"
	"cube/internal/version"
)

func otlpFormat() httpFormat {
	return httpFormat{path: "/v1/logs", request: otlpRequest, rejected: otlpRejected}
}

// otlpRequest uses OpenTelemetry's semantic conventions where they exist. The slot and the instance ID are attributes
// of each record, because receivers such as Loki index resource attributes.
func otlpRequest(lines []line) any {
	var request otlp.LogsRequest
	for _, group := range groupLines(lines, func(l Labels) Labels { return l }) {
		from := group[0].labels
		var attributes [2][]otlp.Attribute
		for _, s := range []stream{stdout, stderr} {
			attributes[s] = []otlp.Attribute{otlp.String("log.iostream", s.String()),
				otlp.String("cube.slot", strconv.Itoa(int(from.Slot))), otlp.String("cube.instance", from.Instance)}
			if from.Part != "" {
				attributes[s] = append(attributes[s], otlp.String("cube.container", from.Part))
			}
		}
		logs := otlp.ScopeLogs{Scope: otlp.Scope{Name: "cube", Version: version.Number}}
		for _, l := range group {
			logs.LogRecords = append(logs.LogRecords, otlp.LogRecord{TimeUnixNano: otlp.UnixNano(l.at),
				Body: otlp.Value{String: l.text}, Attributes: attributes[l.stream]})
		}
		request.ResourceLogs = append(request.ResourceLogs, otlp.ResourceLogs{
			Resource: otlp.Resource{Attributes: []otlp.Attribute{
				otlp.String("service.namespace", from.Namespace), otlp.String("service.name", from.Job),
				otlp.String("cube.task", from.Task), otlp.String("host.name", from.Node),
			}},
			ScopeLogs: []otlp.ScopeLogs{logs},
		})
	}
	return request
}

func otlpRejected(_ int, body []byte, sent int) (lines int, reason string) {
	var response otlp.LogsResponse
	if json.Unmarshal(body, &response) != nil {
		return 0, "" // Some receivers send an empty body.
	}
	lines, _ = strconv.Atoi(response.PartialSuccess.RejectedLogRecords.String()) // 0 if the field is missing
	return min(lines, sent), response.PartialSuccess.ErrorMessage
}
