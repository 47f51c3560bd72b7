package drivertest

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"cube/client/driver/cgroup"
	"cube/internal/lib/priority"
)

func kernelSettings(b *bench) {
	d := b.driver()
	c := b.config(Program{Lines: 1})
	c.Resources.MemoryMax = 2 * c.Resources.Memory
	h, _ := b.start(d, c)
	b.awaitOutput(d, h.Key.Allocation, "out 1\n")
	g, err := d.(cgroup.Finder).Cgroup(b.ctx, h)
	if err != nil {
		b.Fatal(err)
	}
	list, err := os.ReadFile(filepath.Join(g.Memory, "cgroup.procs"))
	if err != nil || len(list) == 0 {
		b.Fatalf("found no processes in %q: %v", g.Memory, err)
	}
	wantScore := func(want int) {
		for field := range strings.FieldsSeq(string(list)) {
			pid, _ := strconv.Atoi(field)
			if got := priority.Score(pid); got != want {
				b.Errorf("process %d has the score %d, want %d", pid, got, want)
			}
		}
	}
	wantScore(cgroup.StartScore(c.Resources))
	g.SetScore(priority.Expendable)
	wantScore(priority.Expendable)
}
