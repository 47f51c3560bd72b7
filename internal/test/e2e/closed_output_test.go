//go:build integration

package e2e

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// In 'cube agent -dev | tee', Ctrl-C ends tee first. The agent must still finish its shutdown.
func TestAgentShutsDownAfterItsOutputIsClosed(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, "agent", "-dev", "-bind", "127.0.213.1")
	output, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var dataDir string
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if _, dir, ok := strings.Cut(lines.Text(), " Data: "); ok {
			dataDir = strings.Fields(dir)[0]
		}
		if strings.Contains(lines.Text(), "cube.client: connected") {
			break
		}
	}
	output.Close()
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Error(err)
	}
	exit := cmd.Wait() // Like any command, the agent exits with code 1 if some of its output was lost.
	if _, err := os.Stat(dataDir); dataDir == "" || !os.IsNotExist(err) {
		t.Errorf("the agent ended (%v) without deleting its data directory %q", exit, dataDir)
	}
}
