//go:build integration

package docker

import (
	"context"
	"reflect"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/client"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/drivertest"
)

// changedImage returns a variant of c's image with different settings.
func (s *harness) changedImage(c *driver.Config, name string, settings container.Config) string {
	s.Helper()
	engine := s.fault.engine.(*client.Client)
	settings.Image, settings.Labels = c.Image, s.labels(c, &options{})
	created, err := engine.ContainerCreate(s.ctx, &settings, nil, nil, nil, "")
	if err != nil {
		s.Fatal(err)
	}
	if _, err := engine.ContainerCommit(s.ctx, created.ID, container.CommitOptions{Reference: name}); err != nil {
		s.Fatal(err)
	}
	s.discard(created.ID)
	s.Cleanup(func() {
		if _, err := engine.ImageRemove(context.WithoutCancel(s.ctx), name,
			image.RemoveOptions{Force: true}); err != nil {
			s.Errorf("failed to remove the test's image: %v", err)
		}
	})
	return name
}

func TestSettingsOfTheImage(t *testing.T) {
	s := newHarness(t)
	c := s.config(drivertest.Program{IgnoreTerm: true, Lines: 1})
	c.Image = s.changedImage(c, "cube-test/settings:1", container.Config{StopSignal: "SIGINT",
		Healthcheck: &container.HealthConfig{Test: []string{"CMD", "/hello", "-exit-code", "1"},
			Interval: time.Second}})
	c.Resources.MemoryMax = api.Unlimited
	c.Resources.CPUMax = 1500
	h, _, err := s.Start(s.ctx, c, nil)
	if err != nil {
		t.Fatal(err)
	}
	i, err := s.inspect(s.ctx, h.Data)
	if err != nil {
		t.Fatal(err)
	}
	if i.State.Health != nil && i.State.Health.Status != "none" {
		t.Errorf("the image's health check is on: %+v", i.State.Health)
	}
	want := &api.Check{Command: []string{"/hello", "-exit-code", "1"}, Interval: time.Second}
	if got, err := s.ImageCheck(s.ctx, h); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the image's check is %+v, %v", got, err)
	}
	if r := i.HostConfig.Resources; r.Memory != 0 || r.CPUQuota != 150_000 {
		t.Errorf("the limits are %d bytes and %d µs", r.Memory, r.CPUQuota)
	}
	if i.HostConfig.Init == nil || !*i.HostConfig.Init {
		t.Error("the container has no init process")
	}
	s.reads(h, "out 1") // a signal is lost if it arrives before the init process is ready
	if _, err := s.Stop(s.ctx, h, "", 30*time.Second); err != nil {
		t.Fatal(err)
	}
	i, err = s.inspect(s.ctx, h.Data)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.ImageCheck(s.ctx, h); err == nil {
		t.Error("a stopped container passes for a running one")
	}
	if i.State.ExitCode == 128+9 {
		t.Error("the container was killed: it did not get the image's STOPSIGNAL")
	}
}
