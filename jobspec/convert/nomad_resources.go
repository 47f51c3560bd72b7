package convert

import (
	"fmt"
	"strings"

	"github.com/docker/go-units"
)

// defaultMemory is Nomad's default memory limit, in MiB. Cube's default is lower.
const defaultMemory = "300"

func (t *nomadTask) readResources(r *reader) {
	out := t.out.ensure("resources", r.line)
	if r.copyAs("cores", out, "cpu") == nil {
		t.readMHz(r, out)
	}
	r.copy(out, "memory disk -cpu")
	if out.find("memory") == nil {
		out.attr("memory", defaultMemory, r.line).note("Nomad's default")
	}
	if s := t.group.settings; s != nil && s.find("disk") != nil && out.find("disk") == nil {
		out.children = append(out.children, s.find("disk").clone())
	}
	t.readSwap(out)
	for _, b := range r.blocks("device") {
		if len(b.Labels) == 1 {
			d := r.open(b, r.path+".device."+short(b.Labels[0]))
			t.readDevice(d, b.Labels[0], out)
			d.reportUnused()
		}
	}
	r.each("network", func(c *reader) { t.ownPorts = append(t.ownPorts, c.readNetwork()...) })
	r.reportUnused()
}

// readSwap converts a podman task's memory_swap setting.
func (t *nomadTask) readSwap(out *node) {
	total, line := podmanSwap(t.blocks("config"))
	if total == "" {
		return
	}
	what := t.path + ".config.memory_swap"
	swap, ok := swapSize(total, out.text("memory")+"m")
	if !ok {
		t.drop(line, what, "must not be less than the memory limit", "set resources { swap = ... }")
	} else if swap != "" {
		out.attr("swap", quote(swap), line).named(what)
	}
}

// readDevice converts a device block. name has the form type, vendor/type, or vendor/type/model.
func (t *nomadTask) readDevice(r *reader, name string, out *node) {
	parts := strings.Split(name, "/")
	kind := parts[min(1, len(parts)-1)]
	device := out.block("device", dnsLabel(kind, "gpu"), r.line).named(r.path)
	r.copy(device, "count")
	if len(parts) == 3 {
		c := device.block("constraint", "", r.line)
		c.attr("attribute", `"device.model"`, r.line)
		c.attr("value", quote(parts[2]), r.line)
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

// binarySize converts a size to Cube's notation. In Docker, all units are powers of 1024.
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
