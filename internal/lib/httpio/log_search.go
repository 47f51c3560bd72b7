package httpio

import (
	"bufio"
	"cmp"
	"encoding/json"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"cube/api"
)

// LogSearchQuery encodes q as a query string, including the question mark.
func LogSearchQuery(q api.LogSearch) string {
	v := url.Values{"grep": {q.Grep}, "task": {q.Task}, "allocation": {q.Allocation}}
	if q.Slot != nil {
		v.Set("instance", strconv.Itoa(*q.Slot))
	}
	if q.Context != 0 {
		v.Set("context", strconv.Itoa(q.Context))
	}
	if !q.Until.IsZero() {
		v.Set("until", api.FormatLogTime(q.Until))
	}
	return LogQuery(api.LogRequest{Stream: q.Stream, Part: q.Part, Since: q.Since, Tail: q.Tail}) + "&" + v.Encode()
}

// ParseLogSearch is the inverse of LogSearchQuery.
func ParseLogSearch(v url.Values) (api.LogSearch, error) {
	r, err := ParseLogRequest(v)
	q := api.LogSearch{Grep: v.Get("grep"), Since: r.Since, Tail: max(r.Tail, 0), Stream: r.Stream, Part: r.Part,
		Task: v.Get("task"), Allocation: v.Get("allocation")}
	if s := v.Get("until"); s != "" {
		if err := q.Until.UnmarshalText([]byte(s)); err != nil {
			return q, api.Errorf(api.CodeInvalid, "until must be a timestamp such as 2026-11-23T10:00:00Z, got %.40q", s)
		}
	}
	if s := v.Get("context"); s != "" {
		lines, err := strconv.Atoi(s)
		if err != nil {
			return q, api.Errorf(api.CodeInvalid, "context must be a number of lines, got %.40q", s)
		}
		q.Context = lines
	}
	if s := v.Get("instance"); s != "" {
		slot, err := strconv.Atoi(s)
		if err != nil || slot < 0 {
			return q, api.Errorf(api.CodeInvalid, "instance must be a non-negative integer, got %.40q", s)
		}
		q.Slot = &slot
	}
	return q, err
}

// ServeLogSearch answers with one JSON object for each entry that search finds.
func ServeLogSearch(w http.ResponseWriter, r *http.Request,
	search func(api.LogSearch) (iter.Seq[api.LogEntry], error)) {
	var entries iter.Seq[api.LogEntry]
	q, err := ParseLogSearch(r.URL.Query())
	if err == nil {
		entries, err = search(q)
	}
	if err != nil {
		WriteError(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.WriteHeader(http.StatusOK)
	control := http.NewResponseController(w)
	// The margin leaves time to say that the search took too long. If the caller is gone, the next write fails too.
	_ = control.SetWriteDeadline(time.Now().Add(api.MaxSearchTime + time.Minute))
	_ = control.Flush()
	buffer := bufio.NewWriterSize(w, 32<<10)
	defer buffer.Flush()
	out := json.NewEncoder(buffer)
	out.SetEscapeHTML(false)
	var flushed time.Time
	for e := range entries {
		if out.Encode(e) != nil {
			return
		}
		if time.Since(flushed) > 100*time.Millisecond {
			flushed = time.Now()
			_ = buffer.Flush()
			_ = control.Flush()
		}
	}
}

// ReadLogEntries decodes and closes a response of ServeLogSearch. If that breaks off, the last entry says so.
func ReadLogEntries(body io.ReadCloser) iter.Seq[api.LogEntry] {
	return func(yield func(api.LogEntry) bool) {
		defer body.Close()
		lines := bufio.NewScanner(body)
		lines.Buffer(nil, 7*api.MaxSearchLine) // In JSON, an escaped byte takes up to six bytes.
		var err error
		for err == nil && lines.Scan() {
			var e api.LogEntry
			err = json.Unmarshal(lines.Bytes(), &e)
			if err == nil && !yield(e) {
				return
			}
		}
		if err := cmp.Or(lines.Err(), err); err != nil {
			yield(api.LogEntry{Notice: "failed", Message: "the search broke off, so lines are missing: " + err.Error()})
		}
	}
}
