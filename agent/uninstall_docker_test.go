package agent

import (
	"os"
	"testing"
)

func TestUninstallOnlyNeedsDockerIfTheNodeHadIt(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	t.Setenv("DOCKER_HOST", "")
	i := &Installation{DataDir: t.TempDir()}
	if i.mayHaveDocker() {
		t.Error("a machine without Docker needs it")
	}
	if err := os.MkdirAll(i.path("client", "docker", "1"), 0o700); err != nil || !i.mayHaveDocker() {
		t.Errorf("a node that has run a container doesn't need Docker (error: %v)", err)
	}
}
