package logship

import (
	"encoding/json"
	"strconv"
)

// lokiFormat is the JSON form of Loki's push API. See https://grafana.com/docs/loki/latest/reference/loki-http-api/.
func lokiFormat() httpFormat {
	return httpFormat{path: "/loki/api/v1/push", contentType: "application/json", request: lokiRequest,
		rejected: lokiRejected, errorText: func(body []byte) string { return string(body) }}
}

// lokiBlocked is the status with which Loki discards lines while its administrator has blocked ingestion.
const lokiBlocked = 260

func lokiRejected(status int, body []byte, sent int) (lines int, reason string) {
	if status == lokiBlocked {
		return sent, string(body)
	}
	return 0, ""
}

type lokiStream struct {
	Labels map[string]string `json:"stream"`
	Values [][3]any          `json:"values"` // timestamp, text and lokiMetadata
}

// lokiMetadata is a line's structured metadata. If these fields were labels, they would create new streams on every
// deployment.
type lokiMetadata struct {
	Slot     uint32 `json:"slot,string"` // Loki only accepts strings.
	Instance string `json:"instance"`
	Stream   string `json:"stream"`
	Part     string `json:"container,omitempty"`
}

func lokiRequest(lines []line) ([]byte, error) {
	streamOf := func(l Labels) Labels { return Labels{Namespace: l.Namespace, Job: l.Job, Task: l.Task, Node: l.Node} }
	var streams []lokiStream
	for _, group := range groupLines(lines, streamOf) {
		from := group[0].labels
		s := lokiStream{Labels: map[string]string{"namespace": from.Namespace, "job": from.Job, "task": from.Task,
			"node": from.Node}}
		for _, l := range group {
			s.Values = append(s.Values, [3]any{strconv.FormatInt(l.at.UnixNano(), 10), l.text,
				lokiMetadata{l.labels.Slot, l.labels.Instance, l.stream.String(), l.labels.Part}})
		}
		streams = append(streams, s)
	}
	return json.Marshal(map[string]any{"streams": streams})
}
