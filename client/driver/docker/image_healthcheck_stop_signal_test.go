package docker

import (
	"context"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/client"
	dockerspec "github.com/moby/docker-image-spec/specs-go/v1"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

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
	if i.HostConfig.Init == nil || !*i.HostConfig.Init {
		t.Error("the container has no init process")
	}
	s.reads(h, "out 1") // a signal is lost if it arrives before the init process is ready
	if err := s.Stop(s.ctx, h, "", 30*time.Second); err != nil {
		t.Fatal(err)
	}
	if i, err = s.inspect(s.ctx, h.Data); err != nil {
		t.Fatal(err)
	}
	if i.State.ExitCode == 128+9 {
		t.Error("the container was killed: it did not get the image's STOPSIGNAL")
	}
}

func TestContainersWithTheirOwnInit(t *testing.T) {
	for _, test := range []struct {
		entrypoint, command []string // defined by the image
		options             options
		program             string // defined by the task
		own                 bool
	}{
		{command: []string{"nginx", "-g", "daemon off;"}},
		{entrypoint: []string{"/docker-entrypoint.sh"}, command: []string{"postgres"}},
		{entrypoint: []string{"/init"}, own: true},
		{entrypoint: []string{"/usr/bin/tini", "--", "/entry.sh"}, own: true},
		{command: []string{"/sbin/init"}, own: true},
		{entrypoint: []string{"/usr/bin/dumb-init", "--"}, command: []string{"app"}, own: true},
		{command: []string{"/lib/systemd/systemd"}, own: true},
		{command: []string{"/sbin/init"}, program: "/bin/app"},
		{entrypoint: []string{"/init"}, options: options{entrypoint: []string{"/bin/app"}}},
		{program: "/bin/s6-svscan", own: true},
	} {
		image := &dockerspec.DockerOCIImageConfig{
			ImageConfig: ocispec.ImageConfig{Entrypoint: test.entrypoint, Cmd: test.command}}
		c := &driver.Config{Command: test.program}
		if got := isInit(firstProgram(image, c, &test.options)); got != test.own {
			t.Errorf("%+v: starts its own init process: %v, want %v", test, got, test.own)
		}
	}
	if isInit(firstProgram(nil, &driver.Config{}, &options{})) {
		t.Error("an image without a configuration has an init process")
	}
}
