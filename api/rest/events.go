package rest

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"cube/api"
)

// eventWriteTimeout is how long to wait for a slow client to read events before disconnecting it.
const eventWriteTimeout = 30 * time.Second

func (h *handler) eventRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/events", summary: "Stream events",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.events", forwarding: neverForward,
		signature: returns[eventLine], media: mediaLines,
		query:   "follow:boolean topic:array job namespace node tail:integer index:integer",
		handler: http.HandlerFunc(h.events),
	}, {
		Pattern: "GET /v1/jobs/{name}/timeline", summary: "Get a job's timeline",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		handler: list(h, "name", h.cluster.JobTimeline),
	}}
}

// eventLine is a single line in the event stream. It holds an event, an error that terminates the stream, or a marker.
// A marker carries only an index and indicates that all events up to that index have been sent.
type eventLine struct {
	*api.EventView
	Error *api.Error `json:",omitempty"`
}

// events streams events as one JSON object per line.
func (h *handler) events(w http.ResponseWriter, r *http.Request) {
	req, err := parseEventRequest(r.URL.Query())
	if err != nil {
		WriteError(w, err)
		return
	}
	control := http.NewResponseController(w)
	lines := json.NewEncoder(w)
	started := false
	err = h.cluster.Events(r.Context(), req, func(b api.EventBatch) error {
		if !started {
			w.Header().Set("Content-Type", "application/x-ndjson")
			started = true
		}
		// Setting the deadline can only fail in tests, where there is no real connection.
		_ = control.SetWriteDeadline(time.Now().Add(eventWriteTimeout))
		for _, e := range b.Events {
			if err := lines.Encode(eventLine{EventView: e}); err != nil {
				return err
			}
		}
		if err := lines.Encode(eventLine{EventView: &api.EventView{Index: b.Index}}); err != nil {
			return err
		}
		return control.Flush()
	})
	switch {
	case err == nil || r.Context().Err() != nil:
	case !started:
		WriteError(w, err)
	default:
		lines.Encode(eventLine{Error: &api.Error{Code: api.CodeOf(err),
			Message: err.Error()}}) // an error only means that the client has disconnected
	}
}

func parseEventRequest(v url.Values) (api.EventRequest, error) {
	r := api.EventRequest{Job: api.CanonicalName(v.Get("job")), Namespace: v.Get("namespace"), Node: v.Get("node"),
		Tail: -1, Follow: isSet(v, "follow")}
	for _, t := range v["topic"] {
		r.Topics = append(r.Topics, api.Topic(t))
	}
	if s := v.Get("index"); s != "" {
		n, err := strconv.ParseUint(s, 10, 64)
		if err != nil {
			return r, api.Errorf(api.CodeInvalid, "index must be a number, got %.40q", s)
		}
		r.After = &n
	}
	if s := v.Get("tail"); s != "" {
		n, err := strconv.Atoi(s)
		if err != nil || n < -1 {
			return r, api.Errorf(api.CodeInvalid, "tail must be a non-negative integer or -1, got %.40q", s)
		}
		r.Tail = n
	}
	return r, nil
}

// Events implements api.Events.
func (c *Client) Events(ctx context.Context, r api.EventRequest, handle func(api.EventBatch) error) error {
	v := url.Values{"tail": {strconv.Itoa(r.Tail)}}
	for _, t := range r.Topics {
		v.Add("topic", string(t))
	}
	for name, value := range map[string]string{"job": r.Job, "namespace": r.Namespace, "node": r.Node} {
		if value != "" {
			v.Set(name, value)
		}
	}
	if r.After != nil {
		v.Set("index", strconv.FormatUint(*r.After, 10))
	}
	if r.Follow {
		v.Set("follow", "true")
	}
	resp, err := c.send(ctx, http.MethodGet, "/v1/events?"+v.Encode(), nil, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	var batch api.EventBatch
	marked := false
	for lines := json.NewDecoder(bufio.NewReader(resp.Body)); ; {
		line := eventLine{EventView: &api.EventView{}}
		switch err := lines.Decode(&line); {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, io.EOF) && !r.Follow && marked && len(batch.Events) == 0:
			return nil
		case err != nil:
			return api.Errorf(api.CodeUnavailable, "the event stream from %s was interrupted: %w", c.address, err)
		case line.Error != nil:
			return line.Error
		case line.Type != "":
			batch.Events = append(batch.Events, line.EventView)
			continue
		}
		marked = true
		batch.Index = line.Index
		if err := handle(batch); err != nil {
			return err
		}
		batch = api.EventBatch{}
	}
}

// JobTimeline implements api.Events.
func (c *Client) JobTimeline(ctx context.Context, name string, q api.Query) ([]*api.EventView, api.ReadMeta, error) {
	return get[[]*api.EventView](ctx, c, expand("/v1/jobs/{name}/timeline", name), q)
}
