package docker

import (
	"context"
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/docker/docker/api/types"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/client"

	"cube/api/reason"
	"cube/client/driver"
)

func TestIsStopSignal(t *testing.T) {
	for _, c := range []struct {
		number, stopSignal string
		want               bool
	}{
		{"15", "", true}, {"9", "", true}, {"1", "", false}, {"10", "SIGTERM", false}, {"28", "SIGWINCH", true},
		{"28", "winch", true}, {"10", "10", true}, {"", "", false}, {"37", "SIGRTMIN+3", false},
	} {
		if got := isStopSignal(c.number, c.stopSignal); got != c.want {
			t.Errorf("signal %s to a container with the stop signal %q: %v, want %v", c.number, c.stopSignal, got,
				c.want)
		}
	}
}

// eventHistory is an engine that remembers the events of one container.
type eventHistory struct {
	engine
	past         []events.Message
	architecture string // of the container's image
}

func (h eventHistory) ImageInspect(context.Context, string,
	...client.ImageInspectOption) (image.InspectResponse, error) {
	return image.InspectResponse{Architecture: h.architecture}, nil
}

func (h eventHistory) Events(_ context.Context, o events.ListOptions) (<-chan events.Message, <-chan error) {
	messages, errs := make(chan events.Message), make(chan error, 1)
	go func() {
		for _, m := range h.past {
			if m.Time >= parseTime(o.Since).Unix() {
				messages <- m
			}
		}
		errs <- io.EOF
	}()
	return messages, errs
}

func TestExplainExit(t *testing.T) {
	end := time.Now()
	ago := func(seconds int64, action events.Action) events.Message {
		return events.Message{Action: action, Time: end.Unix() - seconds,
			Actor: events.Actor{Attributes: map[string]string{"signal": "9"}}}
	}
	type past = []events.Message
	die := ago(0, events.ActionDie)
	for name, c := range map[string]struct {
		code int
		flag bool
		past past
		oom  bool
		by   reason.Plain
	}{
		"out of memory":                   {137, true, past{ago(1, events.ActionOOM), die}, true, ""},
		"the flag is late":                {137, false, past{die, ago(0, events.ActionOOM)}, true, ""},
		"the history is gone":             {137, true, nil, true, ""},
		"a worker was killed long before": {137, true, past{ago(60, events.ActionOOM), die}, false, ""},
		"a clean exit after that":         {0, true, past{ago(60, events.ActionOOM), die}, false, ""},
		"docker kill right after a worker": {137, true, past{ago(2, events.ActionOOM), ago(1, events.ActionKill), die},
			false, ""},
		"the program exits with 255": {255, false, past{die}, false, ""},
		"a reboot":                   {143, false, nil, false, reason.NodeShutdown},
		"Docker stops":               {143, false, nil, false, reason.EngineStopped},
		"power loss":                 {255, true, nil, false, reason.Rebooted},
		"Docker crashes":             {255, true, nil, false, reason.EngineDied},
	} {
		d, err := newDriver(Config{Owner: driver.Owner{ClusterID: "c", NodeID: "n"}, DataDir: t.TempDir()},
			eventHistory{past: c.past})
		if err != nil {
			t.Fatal(err)
		}
		state := &container.State{ExitCode: c.code, OOMKilled: c.flag, FinishedAt: end.Format(time.RFC3339Nano),
			StartedAt: end.Add(-time.Hour).Format(time.RFC3339Nano)}
		d.boot = "this"
		config := &container.Config{Labels: d.labels(everything(), &options{})}
		if name == "a reboot" || name == "power loss" {
			d.boot = "next"
		}
		x, err := d.explainExit(t.Context(), container.InspectResponse{
			ContainerJSONBase: &container.ContainerJSONBase{State: state}, Config: config})
		if err != nil || x.OOM != c.oom || x.KilledBy != c.by {
			t.Errorf("%s: exit = %+v, %v; want OOM %v, killed by %q", name, x, err, c.oom, c.by)
		}
	}
}

func TestExplainExitOfForeignImage(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		architecture string
		code         int
		want         string
	}{
		{"s390x", 127, "the image is for s390x, but the node is " + runtime.GOARCH},
		{"s390x", 0, ""},
		{runtime.GOARCH, 127, ""},
	} {
		d, err := newDriver(Config{Owner: driver.Owner{ClusterID: "c", NodeID: "n"}, DataDir: t.TempDir()},
			eventHistory{past: []events.Message{{Action: events.ActionDie, Time: now.Unix()}},
				architecture: c.architecture})
		if err != nil {
			t.Fatal(err)
		}
		state := &container.State{ExitCode: c.code, StartedAt: now.Format(time.RFC3339Nano)}
		x, err := d.explainExit(t.Context(), container.InspectResponse{
			ContainerJSONBase: &container.ContainerJSONBase{State: state}, Config: &container.Config{}})
		if err != nil || x.Message != c.want {
			t.Errorf("%s, exit code %d: message = %q, %v; want %q", c.architecture, c.code, x.Message, err, c.want)
		}
	}
}

func (eventHistory) Close() error                             { return nil }
func (eventHistory) DaemonHost() string                       { return "unix:///docker.sock" }
func (eventHistory) NegotiateAPIVersionPing(types.Ping)       {}
func (eventHistory) Ping(context.Context) (types.Ping, error) { return types.Ping{}, nil }
