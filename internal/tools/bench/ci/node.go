package ci

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"time"

	"cmp"

	"cube/internal/tools/bench/containers"
)

// binary returns the path of Cube, by default where 'make build' puts it.
func (c Config) binary() string { return cmp.Or(c.Cluster.Cube, "bin/cube") }

// measureInit adds up what the binary allocates before main. Each command and each helper process pays for that.
func measureInit(ctx context.Context, cfg Config, metrics map[string]float64) error {
	cmd := exec.CommandContext(ctx, cfg.binary(), "-help")
	cmd.Env = []string{"GODEBUG=inittrace=1", "GOMAXPROCS=2"}
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("failed to run %s: %w", cmd, err)
	}
	for _, match := range regexp.MustCompile(`(?m)^init .* (\d+) bytes`).FindAllSubmatch(out, -1) {
		size, _ := strconv.ParseFloat(string(match[1]), 64) // It only has digits.
		metrics["memory allocated before main"] += size / (1 << 20)
	}
	return nil
}

// measureContainers runs real containers on three machines. It needs root and Docker.
func measureContainers(ctx context.Context, cfg Config, metrics map[string]float64) error {
	r, err := containers.MeasureIdleMemory(ctx,
		containers.Config{Cube: cfg.binary(), Instances: 15, Timeout: 10 * time.Minute, Progress: cfg.Progress})
	if err != nil {
		return err
	}
	if m, ok := r.Metric(containers.IdleMemory); ok {
		metrics[m.Name] = m.Value
	}
	return nil
}
