package containers

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"golang.org/x/sys/unix"

	"maps"
	"slices"
	"strings"

	"cube/internal/bench/result"
)

// The metrics of Count.
const (
	Requests   = "Docker requests per started container"
	IdleMemory = "private memory of an idle machine"
)

// Count is like Run, but only measures Cube, and only what doesn't depend on the host's speed.
func Count(ctx context.Context, cfg Config) (*result.Result, error) {
	// Some hosts would round each heap up to huge pages. Child processes inherit the setting.
	if err := unix.Prctl(unix.PR_SET_THP_DISABLE, 1, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("failed to turn off huge pages: %w", err)
	}
	return withPrograms(ctx, cfg, func(ctx context.Context, cfg Config, program, hello string) (*result.Result, error) {
		t := trial{system: cube(program), cfg: cfg, result: result.New("containers")}
		t.engineFlags = "--debug" // logs each request
		t.agent = "export GOMAXPROCS=2; " + t.agent
		return t.result, t.run(ctx, hello, t.startAgents, t.measureStart, t.measureIdleMemory, t.countRequests)
	})
}

// measureIdleMemory takes the lowest of many samples, because garbage comes and goes.
func (t *trial) measureIdleMemory(ctx context.Context) error {
	lowest := math.Inf(1)
	for range 20 {
		if err := sleep(ctx, time.Second); err != nil {
			return err
		}
		_, mib := t.agentMemory("Anonymous")
		lowest = min(lowest, mib)
	}
	t.result.Add(IdleMemory, lowest/float64(len(t.machines)), "MiB")
	return nil
}

// countRequests reads the engines' logs. It leaves out pings and listings, whose number grows with time. The firewall
// check also inspects one of a machine's containers regularly, so the median container stands for all.
func (t *trial) countRequests(context.Context) error {
	request := regexp.MustCompile(`/v1\.\d+/(containers/create|containers/[0-9a-f]{64}|images/\S+/json)`)
	var created, ofImages float64
	byContainer := map[string]float64{}
	for i := range t.machines {
		log, err := os.ReadFile(filepath.Join(t.dir, fmt.Sprintf("dockerd%d.log", i+1)))
		if err != nil {
			return err
		}
		for _, match := range request.FindAllStringSubmatch(string(log), -1) {
			switch path := match[1]; {
			case path == "containers/create":
				created++
			case strings.HasPrefix(path, "images/"):
				ofImages++
			default:
				byContainer[path]++
			}
		}
	}
	if created == 0 || len(byContainer) == 0 {
		return errors.New("the engines' logs show no requests for containers")
	}
	counts := slices.Sorted(maps.Values(byContainer))
	t.result.Add(Requests, 1+ofImages/created+counts[len(counts)/2], "")
	return nil
}
