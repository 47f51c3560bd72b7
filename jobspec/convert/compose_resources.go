package convert

import (
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"github.com/docker/go-units"
)

// readResources converts Swarm's resource settings. In Cube, CPU is a reservation and memory is a limit. CPU is
// therefore taken from Swarm's reservation, falling back to the limit. Memory is taken from Swarm's limit, falling back
// to the reservation.
func (s *service) readResources(e entry) {
	limits, reserved := e.value.get("limits"), e.value.get("reservations")
	for _, key := range []string{"limits", "reservations"} {
		for _, r := range e.value.get(key).pairsOf() {
			path := "deploy.resources." + key + "." + short(r.key)
			switch {
			case r.key == "cpus" && (key == "reservations" || reserved.get("cpus") == nil):
				s.writeCPU(r, path)
			case r.key == "memory" && (key == "limits" || limits.get("memory") == nil):
				s.writeMemory(r, path)
			case r.key == "cpus" || r.key == "memory":
			case r.key == "devices":
				s.readDevices(r)
			case r.key == "pids":
				s.drop(r.line, path, "", unsupported()["pids_limit"])
			default:
				s.drop(r.line, path, "unsupported resource type", "use cpus, memory or devices")
			}
		}
	}
}

func (s *service) readReservation(e entry) {
	if s.body.get("mem_limit") == nil {
		s.writeMemory(e, "mem_reservation")
	}
}

func (s *service) writeCPU(e entry, key string) {
	v, ok := s.constant(e.value, s.path+"."+key)
	if !ok {
		return
	}
	n, valid := new(big.Float).SetString(v)
	if !valid || len(v) > 12 || n.Sign() <= 0 {
		s.drop(e.line, key, "must be a number (in cores), got "+short(v), "")
		return
	}
	s.task.ensure("resources", e.line).attr("cpu", n.Text('f', -1), e.line).named(s.path + "." + key)
}

func (s *service) writeMemory(e entry, key string) {
	if v, ok := s.constant(e.value, s.path+"."+key); ok {
		s.task.ensure("resources", e.line).attr("memory", quote(binarySize(v)), e.line).named(s.path + "." + key)
	}
}

// readSwap converts memswap_limit, the combined limit for memory and swap.
func (s *service) readSwap(e entry) {
	total, ok := s.constant(e.value, s.path+".memswap_limit")
	if !ok || total == "0" { // 0 means unset
		return
	}
	limit := s.body.get("mem_limit")
	if limit == nil {
		limit = s.body.get("deploy").get("resources").get("limits").get("memory")
	}
	memory := ""
	if limit != nil && limit.isScalar() {
		memory, _ = s.resolved(limit.text)
	}
	swap, ok := swapSize(total, memory)
	switch {
	case total == "-1":
		s.drop(e.line, "memswap_limit", "Cube does not support unlimited swap", "set resources { swap = ... }")
	case !ok:
		s.drop(e.line, "memswap_limit", "must be at least mem_limit", "set resources { swap = ... }")
	case swap != "":
		s.task.ensure("resources", e.line).attr("swap", quote(swap), e.line).named(s.path + ".memswap_limit")
	}
}

// swapSize derives the swap size from the combined memory and swap limit used by Docker and Podman. It returns "" if
// there is no swap. ok is false if total is less than memory or either is not a valid size.
func swapSize(total, memory string) (swap string, ok bool) {
	both, err := units.RAMInBytes(total)
	if err != nil {
		return "", false
	}
	own, err := units.RAMInBytes(memory)
	if err != nil || both < own {
		return "", false
	}
	if both == own {
		return "", true
	}
	return fmt.Sprintf("%dMiB", (both-own+1<<20-1)>>20), true
}

// binarySize converts a size to Cube's notation. In Compose, all units are powers of 1024.
func binarySize(v string) string {
	n, err := units.RAMInBytes(strings.TrimSpace(v))
	if err != nil {
		return v // Pass the invalid size through so that jobspec reports it.
	}
	for _, unit := range []struct {
		bytes int64
		name  string
	}{{units.GiB, "GiB"}, {units.MiB, "MiB"}} {
		if n >= unit.bytes && n%unit.bytes == 0 {
			return fmt.Sprintf("%d%s", n/unit.bytes, unit.name)
		}
	}
	return fmt.Sprintf("%dKiB", n/units.KiB)
}

// readDevices converts GPU reservations. Other devices are dropped, because their names are not standardized.
func (s *service) readDevices(e entry) {
	for _, d := range e.value.items {
		gpu := false
		for _, capability := range d.get("capabilities").itemsOf() {
			gpu = gpu || capability.text == "gpu"
		}
		if driver := d.get("driver"); !gpu && (driver == nil || driver.text != "nvidia") {
			s.drop(d.line, "deploy.resources.reservations.devices", "only GPUs are converted", unsupported()["devices"])
			continue
		}
		s.writeGPU(d.line, d.get("count"), d.get("device_ids"))
	}
}

func (s *service) writeGPU(line int, count, ids *tree) {
	resources := s.task.ensure("resources", line)
	if resources.find("device") != nil {
		return
	}
	const key = "deploy.resources.reservations.devices"
	device := resources.block("device", "gpu", line).named(s.path + "." + key)
	switch {
	case count != nil && count.text != "all":
		if n, ok := s.number(count, device.what+".count"); ok && n != "1" {
			device.attr("count", n, line)
		}
	case ids != nil:
		s.annotate(device, line, key+".device_ids", "specific devices cannot be requested", "")
		if len(ids.items) > 1 {
			device.attr("count", strconv.Itoa(len(ids.items)), line)
		}
	default:
		s.annotate(device, line, key+".count", "requesting all devices is not supported", "set count")
	}
}

func (s *service) readGPUs(e entry) {
	if e.value.isScalar() {
		s.writeGPU(e.line, e.value, nil)
		return
	}
	for _, d := range e.value.items {
		s.writeGPU(d.line, d.get("count"), d.get("device_ids"))
	}
}
