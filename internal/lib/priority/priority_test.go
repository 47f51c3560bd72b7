package priority

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"cube/api"
)

func TestOrderOfKills(t *testing.T) {
	const total = 8000 // MiB
	// points is the kernel's measure for a task's largest process.
	points := func(memory, limit, measured, largest int64) int64 {
		score := TaskScore(api.Resources{Memory: memory, MemoryMax: limit}, measured<<20, total<<20)
		return int64(score) + largest*1000/total
	}
	above := map[string]int64{
		"a small task":                       points(128, 512, 140, 140),
		"many small workers":                 points(1000, 4000, 1100, 20),
		"a burst since the last measurement": points(128, 512, 10, 300),
	}
	for name, within := range map[string]int64{
		"a large database":                  points(7000, 0, 6900, 6900),
		"a large database that could burst": points(7000, 8000, 6900, 6900),
		"a small task that could burst":     points(128, 512, 120, 120),
		"a tiny task":                       points(16, 0, 1, 1),
	} {
		if agent+500 >= within {
			t.Errorf("an agent with half of the memory dies before %s", name)
		}
		for other, p := range above {
			if within >= p {
				t.Errorf("%s (%d points) dies before %s (%d), which exceeds its reservation", name, within, other, p)
			}
		}
	}
}

func TestFavoringHierarchy(t *testing.T) {
	root := t.TempDir()
	err := os.CopyFS(root, fstest.MapFS{
		"cube.service/cpu.weight":     {Data: []byte("500\n")},
		"other.service/cpu.weight":    {Data: []byte("100\n")},
		"cpu/cube.service/cpu.shares": {Data: []byte("5120\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	for groups, want := range map[string]string{
		"0::/cube.service\n":                        root,
		"0::/other.service\n":                       "",
		"3:cpuset:/\n2:cpu,cpuacct:/cube.service\n": filepath.Join(root, "cpu"),
	} {
		if got := favoringHierarchy(root, groups); got != want {
			t.Errorf("%q: got %q, want %q", groups, got, want)
		}
	}
}
