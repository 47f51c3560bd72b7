package docker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/jsonmessage"

	"cube/client/driver"
	"cube/internal/lib/signal"
)

// slowEngine needs minutes for each call.
type slowEngine struct{ engine }

func answerAfter(ctx context.Context, d time.Duration) error {
	signal.Pause(ctx, d)
	return context.Cause(ctx)
}

func (slowEngine) ContainerStart(ctx context.Context, _ string, _ container.StartOptions) error {
	return answerAfter(ctx, time.Hour)
}

func (slowEngine) ContainerInspect(ctx context.Context, _ string) (container.InspectResponse, error) {
	return container.InspectResponse{}, answerAfter(ctx, time.Hour)
}

func (slowEngine) ContainerKill(ctx context.Context, _, _ string) error {
	return answerAfter(ctx, 2*time.Minute)
}

func (slowEngine) ContainerWait(ctx context.Context, _ string, _ container.WaitCondition,
) (<-chan container.WaitResponse, <-chan error) {
	results, errs := make(chan container.WaitResponse, 1), make(chan error, 1)
	if err := answerAfter(ctx, 2*time.Minute); err != nil {
		errs <- err
	} else {
		results <- container.WaitResponse{}
	}
	return results, errs
}

func TestSlowEngineGetsItsTime(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		d, err := newDriver(Config{DataDir: dir}, slowEngine{})
		if err != nil {
			t.Fatal(err)
		}
		d.negotiated.Store(true)
		if err := d.run(t.Context(), &driver.Config{}, &startResult{}); err != nil {
			t.Errorf("start: %v", err)
		}
		if killed, err := d.Stop(t.Context(), driver.Handle{}, "SIGTERM", 5*time.Minute); killed || err != nil {
			t.Errorf("Stop = %v, %v", killed, err)
		}
	})
}

func TestOnlyDownloadsNeedTheRegistry(t *testing.T) {
	l := layers{}
	for _, c := range []struct {
		status string
		want   bool
	}{
		{"Pulling from library/redis", true}, {"Pulling fs layer", true}, {"Waiting", false}, {"Downloading", true},
		{"Download complete", false}, {"Extracting", false},
	} {
		l.record(&jsonmessage.JSONMessage{ID: "a", Status: c.status})
		if got := l.needRegistry(); got != c.want {
			t.Errorf("after %q: %v, want %v", c.status, got, c.want)
		}
	}
}
