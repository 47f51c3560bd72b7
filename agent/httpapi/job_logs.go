package httpapi

import (
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/api/logmerge"
	"cube/internal/lib/httpio"
)

// JobLogLine is a line in a job's merged logs. It holds a line of output, a notice, or an error that ends the stream.
type JobLogLine struct {
	Time     string              `json:",omitempty"` // fixed width, so timestamps can be compared as strings
	Instance string              `json:",omitempty"`
	ID       string              `json:",omitempty"` // allocation ID
	Text     string              `json:",omitempty"`
	Omitted  int                 `json:",omitempty"` // number of bytes dropped from the end of Text
	Notice   logmerge.NoticeKind `json:",omitempty"`
	Message  string              `json:",omitempty"`
	Error    *api.Error          `json:",omitempty"`
}

// jobLogs streams the logs of a job's instances in timestamp order, as one JSON object per line.
func (h *handler) jobLogs(service logmerge.Source) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		request, err := parseJobLogRequest(r)
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		var until time.Time
		if s := r.URL.Query().Get("until"); s != "" {
			if err := until.UnmarshalText([]byte(s)); err != nil {
				httpio.WriteError(w, api.Errorf(api.CodeInvalid,
					"until must be a timestamp such as 2026-11-23T10:00:00Z, got %.40q", s))
				return
			}
		}
		reader, err := logmerge.Open(r.Context(), &limitedLogSource{Source: service, open: &h.logStreams}, request)
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		w.Header().Set("Content-Type", "application/x-ndjson")
		out := &jobLogWriter{lines: json.NewEncoder(w), control: http.NewResponseController(w), until: until}
		out.lines.SetEscapeHTML(false)
		err = logmerge.Run(r.Context(), out, reader)
		if err != nil && !errors.Is(err, logmerge.ErrIncomplete) {
			code := api.CodeOf(err)
			if code == api.CodeInternal && r.Context().Err() != nil {
				code = api.CodeUnavailable // the server is shutting down
			}
			// Fails if the client is gone.
			_ = out.write(JobLogLine{Error: &api.Error{Code: code, Message: err.Error()}})
		}
	}
}

func parseJobLogRequest(r *http.Request) (logmerge.Request, error) {
	v := r.URL.Query()
	logs, err := httpio.ParseLogRequest(v)
	request := logmerge.Request{LogRequest: logs, Job: httpio.Param(r, "name"), Task: v.Get("task"), Instance: -1,
		Allocation: v.Get("allocation"), MaxLine: maxJobLogLine, HintName: func(job string) string { return job },
		Now: time.Now}
	if s := v.Get("instance"); s != "" && err == nil {
		request.Instance, err = strconv.Atoi(s)
		if err != nil || request.Instance < 0 {
			err = api.Errorf(api.CodeInvalid, "instance must be a non-negative integer, got %.40q", s)
		}
	}
	return request, err
}

// jobLogWriter implements logmerge.Output for an HTTP response.
type jobLogWriter struct {
	until time.Time // if set, later lines are dropped

	mu      sync.Mutex // guards the response
	lines   *json.Encoder
	control *http.ResponseController
	unsent  bool
}

func (w *jobLogWriter) Line(l logmerge.Line) error {
	if !w.until.IsZero() && l.Time.After(w.until) {
		return nil
	}
	line := JobLogLine{Instance: l.Instance.Name, ID: l.Instance.ID, Text: l.Text, Omitted: l.Omitted}
	if !l.Time.IsZero() {
		line.Time = strings.TrimSpace(string(api.AppendLogTime(nil, l.Time)))
	}
	return w.write(line)
}

func (w *jobLogWriter) Notify(n logmerge.Notice) {
	line := JobLogLine{Instance: n.Name, ID: n.ID, Notice: n.Kind, Message: brief.Text(n.Message, 1024)}
	// If the client has disconnected, the request's context ends the stream.
	if err := w.write(line); err == nil {
		_ = w.Flush()
	}
}

func (w *jobLogWriter) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.unsent {
		return nil
	}
	w.unsent = false
	return w.control.Flush()
}

func (w *jobLogWriter) write(line JobLogLine) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	// Setting the deadline can only fail if there is no real connection.
	_ = w.control.SetWriteDeadline(time.Now().Add(eventWriteTimeout))
	w.unsent = true
	return w.lines.Encode(line)
}
