package helloimage

import (
	"os"
	"strings"
	"testing"
)

func TestWithoutEngine(t *testing.T) {
	for host, want := range map[string]string{
		"unix:///no/such/docker.sock": "no Docker engine at unix:///no/such/docker.sock. Install docker.io and " +
			"start dockerd",
		"ssh://elsewhere": "must start with unix:// or tcp://",
	} {
		if err := Import(t.Context(), host, Tag, os.DevNull); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with DOCKER_HOST=%s: %v, want %q", host, err, want)
		}
	}
}
