package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// execute runs a program in dir, with additional environment variables, and returns its trimmed standard output. If the
// program fails, the error includes everything that it printed.
func execute(ctx context.Context, dir string, env []string, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), env...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	out := strings.TrimSpace(string(stdout))
	if err != nil {
		return out, fmt.Errorf("%s failed: %w\n%s", cmd, err, strings.TrimSpace(out+"\n"+stderr.String()))
	}
	return out, nil
}
