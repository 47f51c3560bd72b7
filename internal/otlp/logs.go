package otlp

import "encoding/json"

// LogsRequest is the body of POST /v1/logs.
type LogsRequest struct {
	ResourceLogs []ResourceLogs `json:"resourceLogs"`
}

// ResourceLogs holds the logs of one resource.
type ResourceLogs struct {
	Resource  Resource    `json:"resource"`
	ScopeLogs []ScopeLogs `json:"scopeLogs"`
}

// ScopeLogs holds the log records that one program has collected.
type ScopeLogs struct {
	Scope      Scope       `json:"scope"`
	LogRecords []LogRecord `json:"logRecords"`
}

// LogRecord is one line of a log.
type LogRecord struct {
	TimeUnixNano string      `json:"timeUnixNano"` // see UnixNano
	Body         Value       `json:"body"`
	Attributes   []Attribute `json:"attributes"`
}

// LogsResponse is the body of a successful response to POST /v1/logs.
type LogsResponse struct {
	PartialSuccess struct {
		RejectedLogRecords json.Number `json:"rejectedLogRecords"` // sent as either a string or a number
		ErrorMessage       string      `json:"errorMessage"`
	} `json:"partialSuccess"`
}
