package convert

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/compose-spec/compose-go/v2/types"

	"cube/api"
	"cube/jobspec"
)

// These are what a service reserves by default.
const (
	leastCores                  = jobspec.ComposeCPU / 1000.0
	leastMemory types.UnitBytes = jobspec.ComposeMemory << 20
)

// These are Docker's defaults.
const (
	defaultCPUShares = 1024
	defaultCPUPeriod = 100_000 // microseconds
)

func (s *service) writeResources() {
	limits := cmp.Or(s.deploy().Resources.Limits, &types.Resource{})
	reserved := cmp.Or(s.deploy().Resources.Reservations, &types.Resource{})
	b := s.task.block("resources", "", 0)

	// Cube weighs tasks by their reservations, so cpu_shares scales the reservation.
	weight := float32(cmp.Or(s.spec.CPUShares, defaultCPUShares)) / defaultCPUShares
	if weight != 1 {
		s.set(b, "cpu", cores(leastCores*weight), "cpu_shares")
	}
	quota := float32(s.spec.CPUQuota) / float32(cmp.Or(s.spec.CPUPeriod, defaultCPUPeriod))
	if most := cmp.Or(float32(limits.NanoCPUs), s.spec.CPUS, quota); most > 0 {
		s.set(b, "cpu_max", cores(max(most, leastCores)), "cpus")
	}

	limit := max(0, cmp.Or(limits.MemoryBytes, s.spec.MemLimit))
	memory := cmp.Or(reserved.MemoryBytes, s.spec.MemReservation, min(leastMemory, limit), leastMemory)
	if memory != leastMemory {
		s.set(b, "memory", mebibytes(max(memory, api.MinMemory<<20)), "mem_reservation")
		s.set(b, "memory_max", `"unlimited"`, "mem_limit")
	}
	if limit > 0 {
		s.set(b, "memory_max", mebibytes(limit), "mem_limit")
		// By default, Docker allows as much swap as memory.
		swap := cmp.Or(s.spec.MemSwapLimit, 2*limit) - limit
		if swap < 0 {
			s.refuse(s.key+".memswap_limit", "must be a size, and at least the memory limit")
		}
		s.set(b, "swap", mebibytes(swap), "memswap_limit")
	}
	if n := cmp.Or(limits.Pids, s.spec.PidsLimit); n != 0 {
		s.set(s.config(), "pids_limit", fmt.Sprint(n), "pids_limit")
	}
	s.writeGPUs(b, s.spec.Gpus, "gpus")
	s.writeGPUs(b, reserved.Devices, "deploy.resources.reservations.devices")
}

func (s *service) writeGPUs(resources *node, requests []types.DeviceRequest, from string) {
	for _, r := range requests {
		b := resources.block("device", "gpu", 0).named(s.key + "." + from)
		b.attr("count", fmt.Sprint(r.Count), 0)
		asksForGPU := from == "gpus" || slices.Contains(r.Capabilities, "gpu")
		impliesNVIDIA := r.Driver == "" && asksForGPU
		switch {
		case r.Driver != "nvidia" && !impliesNVIDIA:
			s.refuse(b.what, "only NVIDIA's GPUs can be reserved: list other device files under devices")
		case r.Count < 1:
			s.refuse(b.what, "Cube assigns GPUs to tasks, so it needs their number: set count: 1")
		}
	}
}

func cores(n float32) string {
	millicores := max(1, math.Round(float64(n)*1000))
	return strconv.FormatFloat(millicores/1000, 'f', -1, 64)
}

// mebibytes returns a quoted size, rounded up to whole MiB.
func mebibytes(n types.UnitBytes) string { return fmt.Sprintf(`"%dMiB"`, (n+1<<20-1)>>20) }
