package docker

import (
	"os"
	"testing"

	"cube/api"
)

func TestCopyRefusesTheRootOfTheMachine(t *testing.T) {
	root, err := os.Open("/proc/self/root")
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	if err := (containerFiles{root: root}).checkConfined(); api.CodeOf(err) != api.CodeNotSupported {
		t.Errorf("got %v, want a refusal", err)
	}
}
