package api

import (
	"cmp"
	"math"
)

// Resources is a quantity of CPU, memory and disk. The values are integers to avoid rounding differences between
// servers.
type Resources struct {
	CPU    int64 // thousandths of a core
	Memory int64 // MiB
	Disk   int64 // MiB
	// Swap is the amount of swap, in MiB, that an instance may use on top of Memory. It is a limit rather than a
	// reservation, so it is excluded from totals and ignored by Fits.
	Swap int64 `json:",omitempty"`
	// MemoryMax is the memory limit in MiB, 0 if Memory is the limit, or -1 for none. Like Swap, it is not reserved.
	MemoryMax int64 `json:",omitempty"`
	CPUMax    int64 `json:",omitempty"` // limit in thousandths of a core, or 0 for none
}

// maxMemoryFactor limits MemoryMax to a multiple of Memory under a quota. A quota only counts Memory, so without this
// limit a tiny reservation could take a whole node.
const maxMemoryFactor = 4

// MemoryLimit returns the amount of memory, in MiB, above which the kernel kills a process of the container. It is 0
// if there is no limit.
func (r Resources) MemoryLimit() int64 {
	if r.MemoryMax == Unlimited {
		return 0
	}
	return max(r.Memory, r.MemoryMax)
}

// UnderQuota returns what a container gets in a namespace with a memory quota. There, it always has a limit, and it
// reserves at least the limit divided by maxMemoryFactor.
func (r Resources) UnderQuota() Resources {
	if r.MemoryMax == Unlimited {
		r.MemoryMax = max(DefaultMemoryMax, maxMemoryFactor*r.Memory)
	}
	r.Memory = max(r.Memory, (r.MemoryMax+maxMemoryFactor-1)/maxMemoryFactor)
	return r
}

// memoryUnset marks Memory before decoding, to tell an absent value from an explicit one.
const memoryUnset = math.MinInt64

// defaultMemory applies the default reservation and limit if Memory is still memoryUnset.
func (r *Resources) defaultMemory() {
	if r.Memory == memoryUnset {
		r.Memory = DefaultMemory
		r.MemoryMax = cmp.Or(r.MemoryMax, DefaultMemoryMax)
	}
}

func (r Resources) Add(o Resources) Resources {
	return Resources{CPU: r.CPU + o.CPU, Memory: r.Memory + o.Memory, Disk: r.Disk + o.Disk}
}

// Sub returns r - o. The result can be negative, such as when a node's instances have reserved more resources than it
// has.
func (r Resources) Sub(o Resources) Resources {
	return Resources{CPU: r.CPU - o.CPU, Memory: r.Memory - o.Memory, Disk: r.Disk - o.Disk}
}

// Max returns the element-wise maximum of r and o.
func (r Resources) Max(o Resources) Resources {
	return Resources{CPU: max(r.CPU, o.CPU), Memory: max(r.Memory, o.Memory), Disk: max(r.Disk, o.Disk)}
}

// Fits reports whether r fits within the free resources.
func (r Resources) Fits(free Resources) bool {
	return r.CPU <= free.CPU && r.Memory <= free.Memory && r.Disk <= free.Disk
}

// Shortfall returns the name of the first resource for which r requests more than is available, along with the
// requested and available amounts. The name is empty if r fits.
func (r Resources) Shortfall(free Resources) (name, wanted, seen string) {
	switch {
	case r.CPU > free.CPU:
		return "cpu", FormatCPU(r.CPU), FormatCPU(free.CPU)
	case r.Memory > free.Memory:
		return "memory", FormatMiB(r.Memory), FormatMiB(free.Memory)
	case r.Disk > free.Disk:
		return "disk", FormatMiB(r.Disk), FormatMiB(free.Disk)
	}
	return "", "", ""
}

func (r Resources) validate(driver string) error {
	cores := func(n int64) string { return FormatCPU(n) + " cores" }
	amounts := []struct {
		key          string
		value, least int64
		format       func(int64) string
	}{
		{"cpu", r.CPU, 1, cores},
		{"memory", r.Memory, MinMemory, FormatMiB},
		{"disk", r.Disk, 0, FormatMiB},
		{"swap", r.Swap, 0, FormatMiB},
	}
	for _, amount := range amounts {
		got := amount.format(amount.value)
		switch {
		case amount.value < 0:
			return errorAt(amount.key, "%s must not be negative, got %s", amount.key, got)
		case amount.value < amount.least:
			return errorAt(amount.key, "%s must be at least %s, got %s", amount.key, amount.format(amount.least), got)
		case amount.value > maxResource:
			return errorAt(amount.key, "%s must be at most %s, got %s", amount.key, amount.format(maxResource), got)
		}
	}
	if err := r.validateMemoryMax(driver); err != nil {
		return err
	}
	return r.validateCPUMax(driver)
}

func (r Resources) validateMemoryMax(driver string) error {
	unlimited := r.MemoryMax == Unlimited
	switch {
	case unlimited && TraitsOf(driver).Program:
		return errorAt("memory_max", "the %s driver needs a memory limit: set memory_max to a size", driver)
	case unlimited && r.Swap > 0:
		return errorAt("swap", "swap needs a memory limit: set memory_max to a size")
	case unlimited || r.MemoryMax == 0:
		return nil
	case r.MemoryMax < r.Memory:
		return errorAt("memory_max", "memory_max must not be less than memory (%s), got %s", FormatMiB(r.Memory),
			FormatMiB(r.MemoryMax))
	case r.MemoryMax > maxResource:
		return errorAt("memory_max", "memory_max must be at most %s, got %s", FormatMiB(maxResource),
			FormatMiB(r.MemoryMax))
	}
	return nil
}

func (r Resources) validateCPUMax(driver string) error {
	const least, most = 10, 10_000_000 // The kernel's smallest CPU quota is 1 ms per 100 ms.
	if r.CPUMax == 0 {
		return nil
	}
	switch {
	case TraitsOf(driver).Program:
		return errorAt("cpu_max", "cpu_max is not supported by the %s driver", driver)
	case r.CPUMax < least || r.CPUMax > most:
		return errorAt("cpu_max", "cpu_max must be between %s and %s cores, got %s", FormatCPU(least), FormatCPU(most),
			FormatCPU(r.CPUMax))
	case r.CPUMax < r.CPU:
		return errorAt("cpu_max", "cpu_max must not be less than cpu (%s), got %s", FormatCPU(r.CPU),
			FormatCPU(r.CPUMax))
	}
	return nil
}
