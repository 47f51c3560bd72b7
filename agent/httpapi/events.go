package httpapi

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/httpio"
)

// eventWriteTimeout is how long to wait for a slow client to read one event before disconnecting it.
const eventWriteTimeout = 30 * time.Second

func (h *handler) eventRoutes(service api.Events) []Route {
	return []Route{{
		Pattern: "GET /v1/events", summary: "Stream events",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "cluster.events", forwarding: neverForward,
		signature: returns[rest.EventLine], media: mediaLines,
		query:   "follow:boolean topic:array job namespace node tail:integer index:integer",
		handler: events(service),
	}, {
		Pattern: "GET /v1/jobs/{name}/timeline", summary: "Get a job's timeline",
		Capability: api.CapRead, Scope: ScopeName, Action: "job.read",
		handler: list(h, "name", service.JobTimeline),
	}}
}

// events streams events as one JSON object per line.
func events(service api.Events) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		req, err := parseEventRequest(r.URL.Query())
		if err != nil {
			httpio.WriteError(w, err)
			return
		}
		control := http.NewResponseController(w)
		lines := json.NewEncoder(w)
		send := func(e *api.EventView) error {
			// Setting the deadline can only fail in tests, where there is no real connection.
			_ = control.SetWriteDeadline(time.Now().Add(eventWriteTimeout))
			return lines.Encode(rest.EventLine{EventView: e})
		}
		started := false
		err = service.Events(r.Context(), req, func(b api.EventBatch) error {
			if !started {
				w.Header().Set("Content-Type", "application/x-ndjson")
				started = true
			}
			for _, e := range b.Events {
				if err := send(e); err != nil {
					return err
				}
			}
			if err := send(&api.EventView{Index: b.Index}); err != nil {
				return err
			}
			return control.Flush()
		})
		if err == nil || r.Context().Err() != nil {
			return
		}
		if !started {
			httpio.WriteError(w, err)
			return
		}
		lines.Encode(rest.EventLine{Error: &api.Error{Code: api.CodeOf(err),
			Message: err.Error()}}) // an error only means that the client has disconnected
	}
}

func parseEventRequest(v url.Values) (api.EventRequest, error) {
	r := api.EventRequest{Job: api.CanonicalName(v.Get("job")), Namespace: v.Get("namespace"), Node: v.Get("node"),
		Tail: -1, Follow: httpio.IsSet(v, "follow")}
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
