package httpio

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"cube/api"
)

// ServeLogs streams logs as plain text.
func ServeLogs(w http.ResponseWriter, r *http.Request,
	open func(context.Context, api.LogRequest) (io.ReadCloser, error)) {
	req, err := ParseLogRequest(r.URL.Query())
	if err != nil {
		WriteError(w, err)
		return
	}
	body, err := open(r.Context(), req)
	if err != nil {
		WriteError(w, err)
		return
	}
	defer body.Close()
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(http.StatusOK)
	control := http.NewResponseController(w)
	control.Flush() // Send the headers now so that the client knows it is connected, even if there is no output yet.
	buf := make([]byte, 32<<10)
	for {
		n, err := body.Read(buf)
		if n > 0 {
			if _, err := w.Write(buf[:n]); err != nil {
				return // the client has disconnected
			}
			control.Flush()
		}
		if err == io.EOF {
			return
		}
		if err != nil {
			panic(http.ErrAbortHandler) // Abort the response so that the client knows the logs are incomplete.
		}
	}
}

// ParseLogRequest is the inverse of LogQuery.
func ParseLogRequest(v url.Values) (api.LogRequest, error) {
	req := api.LogRequest{
		Stream:     v.Get("stream"),
		Part:       v.Get("part"),
		Tail:       -1,
		Follow:     IsSet(v, "follow"),
		Timestamps: IsSet(v, "timestamps"),
	}
	switch req.Stream {
	case "", "stdout", "stderr":
	default:
		return req, api.Errorf(api.CodeInvalid, "stream must be stdout or stderr, got %.40q", req.Stream)
	}
	if s := v.Get("tail"); s != "" {
		n, err := strconv.Atoi(s)
		if err != nil || n < -1 {
			return req, api.Errorf(api.CodeInvalid, "tail must be a non-negative integer or -1, got %.40q", s)
		}
		req.Tail = n
	}
	if s := v.Get("run"); s != "" {
		n, err := strconv.ParseUint(s, 10, 32)
		if err != nil || n == 0 {
			return req, api.Errorf(api.CodeInvalid, "run must be a positive integer, got %.40q", s)
		}
		if req.Follow {
			return req, api.Errorf(api.CodeInvalid, "run cannot be combined with follow")
		}
		req.Run = uint32(n)
	}
	if s := v.Get("since"); s != "" {
		at, err := time.Parse(time.RFC3339Nano, s)
		if err != nil {
			return req, api.Errorf(api.CodeInvalid,
				"\"since\" must be a timestamp such as 2026-11-23T10:00:00Z, got %.40q", s)
		}
		req.Since = at
	}
	return req, nil
}

// LogQuery encodes r as a query string, including the question mark.
func LogQuery(r api.LogRequest) string {
	v := url.Values{"tail": {strconv.Itoa(r.Tail)}}
	if r.Stream != "" {
		v.Set("stream", r.Stream)
	}
	if r.Part != "" {
		v.Set("part", r.Part)
	}
	if r.Run > 0 {
		v.Set("run", strconv.FormatUint(uint64(r.Run), 10))
	}
	if r.Follow {
		v.Set("follow", "true")
	}
	if !r.Since.IsZero() {
		v.Set("since", r.Since.UTC().Format(time.RFC3339Nano))
	}
	if r.Timestamps {
		v.Set("timestamps", "true")
	}
	return "?" + v.Encode()
}
