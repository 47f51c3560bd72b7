package docker

import (
	"testing"

	dockerspec "github.com/moby/docker-image-spec/specs-go/v1"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"cube/client/driver"
)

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
