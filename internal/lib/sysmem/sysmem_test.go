package sysmem

import (
	"os"
	"path/filepath"
	"testing"
)

func TestLowestLimitCounts(t *testing.T) {
	root := t.TempDir()
	for file, text := range map[string]string{
		"system.slice/memory.max":              "2000\n",
		"system.slice/cube.service/memory.max": "max\n",
		"memory/box/memory.limit_in_bytes":     "3000\n",
		"memory/memory.limit_in_bytes":         "9223372036854771712\n",
	} {
		path := filepath.Join(root, file)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for groups, want := range map[string]int64{
		"0::/system.slice/cube.service\n":     2000,
		"4:memory:/box\n0::/system.slice\n":   3000,
		"4:memory:/other\n1:cpu:/box\n0::/\n": Total(),
	} {
		if got := CgroupLimit(memoryCgroup(root, groups)); got != want {
			t.Errorf("%q: got %d, want %d", groups, got, want)
		}
	}
}
