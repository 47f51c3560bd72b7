package oomscore

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The kernel only kills once it can free nothing at all. Before that, it drops the code of running programs and reads
// it again, which can keep a machine from answering for many minutes. The machine counts as thrashing if it is past
// both of the following limits.
const (
	maxScarceKiB = 128 << 10 // of memory and swap together, or a twentieth of the memory if that is less
	minStall     = 10        // percent of the last ten seconds in which programs waited for memory
	// killPause gives the victim's memory time to become available.
	killPause = 5 * time.Second
)

// thrashingGuard asks the kernel for a kill when the machine thrashes. The kernel picks and reports the victim as
// usual.
type thrashingGuard struct {
	proc string // the mount point
	next time.Time
}

// check must only be called while a task is above its reservation, so that such a task is the victim.
func (g *thrashingGuard) check() {
	if time.Now().Before(g.next) || !g.thrashing() {
		return
	}
	// "f" calls the OOM killer. If the write fails, the kernel still kills when it runs out of memory.
	_ = os.WriteFile(filepath.Join(g.proc, "sysrq-trigger"), []byte("f"), 0o600)
	g.next = time.Now().Add(killPause)
}

func (g *thrashingGuard) thrashing() bool {
	if g.read("pressure/memory")("avg10") < minStall {
		return false
	}
	memory := g.read("meminfo")
	return memory("MemAvailable:")+memory("SwapFree:") < min(memory("MemTotal:")/20, maxScarceKiB)
}

// read returns a function that finds the first number with a given name in a file, or 0.
func (g *thrashingGuard) read(file string) func(name string) float64 {
	text, _ := os.ReadFile(filepath.Join(g.proc, file)) // Not every kernel reports pressure.
	words := strings.Fields(strings.ReplaceAll(string(text), "=", " "))
	return func(name string) (n float64) {
		if i := slices.Index(words, name); i >= 0 && i+1 < len(words) {
			n, _ = strconv.ParseFloat(words[i+1], 64)
		}
		return n
	}
}
