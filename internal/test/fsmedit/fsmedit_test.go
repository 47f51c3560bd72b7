package fsmedit

import (
	"os/exec"
	"strings"
	"testing"

	"cube/internal/test/tier"
)

// TestStateCanChange compiles the next FSM version, and runs the tests in testdata/note_test.go with it.
func TestStateCanChange(t *testing.T) {
	tier.Slow(t)
	out, err := exec.Command("go", "test", "-vet=off", "-count=1", "-v", "-overlay", NextVersion(t),
		"-run", "^TestNext", "cube/fsm").CombinedOutput()
	if err != nil || strings.Count(string(out), "--- PASS: TestNext") != 2 {
		t.Fatalf("%v\n%s", err, out)
	}
}
