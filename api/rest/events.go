package rest

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/url"
	"strconv"

	"cube/api"
)

// EventLine is a single line in the event stream. It holds an event, an error that terminates the stream, or a marker.
// A marker carries only an index and indicates that all events up to that index have been sent.
type EventLine struct {
	*api.EventView
	Error *api.Error `json:",omitempty"`
}

// Events streams the selected events, passing each batch to the callback. It returns nil after the last event, or an
// error if the callback fails or ctx is done. Any server can serve the request from its local state. If the consumer
// falls too far behind, Events returns [api.CodeTooOld].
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
	body, err := c.Download(ctx, "/v1/events?"+v.Encode())
	if err != nil {
		return err
	}
	defer body.Close()
	var batch api.EventBatch
	marked := false
	lines := json.NewDecoder(bufio.NewReader(body))
	for {
		line := EventLine{EventView: &api.EventView{}}
		err := lines.Decode(&line)
		betweenBatches := marked && len(batch.Events) == 0
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, io.EOF) && !r.Follow && betweenBatches:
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

// JobTimeline returns the job's most recent events, oldest first. For a periodic or parameterized job, the timeline
// also covers any child jobs that still exist. If the most recent scheduled launch was skipped, that is included too.
func (c *Client) JobTimeline(ctx context.Context, name string, q api.Query) ([]*api.EventView, api.ReadMeta, error) {
	return get[[]*api.EventView](ctx, c, expand("/v1/jobs/{name}/timeline", name), q)
}
