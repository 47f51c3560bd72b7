package command

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"cube/api"
)

// eventTerminal returns a terminal connected to a cluster that has a few events.
func eventTerminal(t *testing.T, c *sample) *terminal {
	p := newTerminal(t, c)
	now := time.Date(2026, 11, 23, 12, 0, 0, 0, time.UTC)
	p.meta.Now = func() time.Time { return now }
	at := func(ago time.Duration) time.Time { return now.Add(-ago) }
	c.events = []*api.EventView{
		{Index: 4, At: at(26 * time.Hour), Topic: api.TopicJob, Type: "submitted", Job: "web", Version: 1,
			Text: "version 1 submitted by ada@host: web.hcl", By: "ada@host"},
		{Index: 6, At: at(time.Hour), Topic: api.TopicAllocation, Type: "placed", Job: "web", Task: "web",
			Nodes: []string{"n1", "n2"}, Instances: "web[0..2]", Count: 3,
			Text: "web[0..2] placed on n1, n2: version 1", Evaluation: "3d869af200000000"},
		{Index: 9, At: at(time.Minute), Topic: api.TopicAllocation, Type: "restarted", Job: "web", Task: "db",
			Nodes: []string{"n1"}, Instances: "web/db[1]", Count: 7,
			Text: "web/db[1] restarted 7 times in 3m: exit code 1\x1b[2J", Allocation: "d2e7b4b900000000"},
	}
	return p
}

func TestTimeline(t *testing.T) {
	c := newSample()
	p := eventTerminal(t, c)
	p.cube(0, "task", "timeline", "web")
	golden(t, "task_timeline", p.stdout.String())

	p = eventTerminal(t, c)
	p.cube(0, "task", "timeline", "-verbose", "-n", "1", "web/web")
	if got := p.stdout.String(); got != "2026-11-23T11:00:00Z  web[0..2] placed on n1, n2: version 1 [index 6, "+
		"evaluation 3d869af200000000]\n" {
		t.Errorf("%q", got)
	}
	p = eventTerminal(t, c)
	p.cube(0, "task", "timeline", "-t", "{{range .}}{{.Type}} {{end}}", "-n", "-1", "web")
	p.shows("submitted placed restarted")
	for _, n := range []string{"-2", "0"} {
		p = eventTerminal(t, c)
		p.cube(1, "task", "timeline", "-n", n, "web")
		p.complains("-n must be a non-negative integer, or -1 for all")
	}
	c.events = nil
	p = newTerminal(t, c)
	p.cube(0, "task", "timeline", "web")
	p.shows("No events")
}

// If a server fails, the command continues with another one, without gaps or duplicates.
func TestEventsResume(t *testing.T) {
	withSample(t, func(t *testing.T, c *sample, _ *terminal) {
		now := eventTerminal(t, c).meta.Now
		var requests []api.EventRequest
		p := newTerminal(t, onEvents{c, func(_ context.Context, r api.EventRequest,
			take func(api.EventBatch) error) error {
			requests = append(requests, r)
			if r.After != nil {
				return take(api.EventBatch{Index: 9, Events: c.events[2:]})
			}
			if err := take(api.EventBatch{Index: 6, Events: c.events[:2]}); err != nil {
				return err
			}
			return api.Errorf(api.CodeUnavailable, "the server went away")
		}})
		p.meta.Now = now
		p.cube(0, "events", "-f")
		golden(t, "events", p.stdout.String())
		p.complainsOnly("Connection lost, retrying: the server went away\n")

		p.fresh()
		p.cube(0, "events", "-since", "4", "-json", "-topic", "allocation,job", "-job", "web", "-node", "n1")
		if lines := strings.Split(strings.TrimSpace(p.stdout.String()), "\n"); len(lines) != 2 ||
			lines[1] != `{"Index":9}` || !strings.HasPrefix(lines[0], `{"Index":9,`) {
			t.Errorf("%q", lines)
		}
		if d := cmp.Diff([]api.EventRequest{{Tail: 50, Follow: true}, {Tail: 50, Follow: true, After: new(uint64(6))},
			{Topics: []api.Topic{api.TopicAllocation, api.TopicJob}, Job: "web", Node: "n1", After: new(uint64(4)),
				Tail: 50}}, requests); d != "" {
			t.Error(d)
		}
	})
}

func TestEventsCommand(t *testing.T) {
	withCluster(t, 0, func(u user) {
		u.runs(0, fakeTask("web"), "-detach")
		u.types(0, "events")
		u.shows("version 1 submitted")
		u.types(0, "events", "-topic", "allocation")
		u.shows("No matching events in this server's event buffer")
		u.types(0, "events", "-topic", "allocation", "-json")
		u.neverShows("No matching")
		u.refuses(1, map[string]string{
			"events -topic deploy": `invalid topic "deploy": must be job, deployment, evaluation, allocation or node`,
			"events -n -2":         "-n must be a non-negative integer",
			"events -since x":      "x",
			"events web":           "takes no arguments",
		})
		time.AfterFunc(time.Second, u.interrupt)
		u.types(0, "events", "-f")
		u.complainsOnly("")
	})
}
