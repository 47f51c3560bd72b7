package cgroup

import (
	"testing"

	"cube/api"
)

func TestCPUWeightMatchesContainers(t *testing.T) {
	for cpu, want := range map[int64]int64{1: 1, 100: 17, 1000: 100, 1_000_000: 10_000} {
		if got := CPUWeight(api.Resources{CPU: cpu}); got != want {
			t.Errorf("%d millicores have the weight %d, want %d", cpu, got, want)
		}
	}
}
