package drivertest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"cube/client/driver/cgroup"
)

// SwapLimit returns the swap limit, in bytes, of the cgroup containing pid. The kernel must account for swap.
func SwapLimit(t testing.TB, pid int) int64 {
	t.Helper()
	g, ok := cgroup.Of(fmt.Sprintf("/proc/%d/cgroup", pid), cgroup.Root)
	if !ok {
		t.Fatalf("process %d is not in a cgroup", pid)
	}
	read := func(file string) (int64, error) {
		text, err := os.ReadFile(filepath.Join(g.Memory, file))
		if err != nil {
			return 0, err
		}
		return strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	}
	swap, err := read("memory.swap.max")
	if errors.Is(err, fs.ErrNotExist) { // cgroup v1 limits the sum of memory and swap
		var memory, sum int64
		memory, err = read("memory.limit_in_bytes")
		if err == nil {
			sum, err = read("memory.memsw.limit_in_bytes")
		}
		if errors.Is(err, fs.ErrNotExist) {
			t.Fatal("swap accounting is disabled on this machine: boot it with swapaccount=1")
		}
		swap = sum - memory
	}
	if err != nil {
		t.Fatal(err)
	}
	return swap
}
