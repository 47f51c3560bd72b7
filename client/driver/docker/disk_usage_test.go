//go:build integration

package docker

import (
	"fmt"
	"math"
	"os/exec"
	"testing"
)

func TestImageDiskUsageMatchesDF(t *testing.T) {
	s := newHarness(t)
	got, err := s.ImageDiskUsage(s.ctx)
	if err != nil {
		t.Fatal(err)
	}
	info, err := s.engine().Info(s.ctx)
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("df", "--output=pcent,ipcent", info.DockerRootDir).CombinedOutput()
	if err != nil {
		t.Fatalf("df: %v: %s", err, out)
	}
	var header string
	var percent, inodes int
	// A file system without a limit on inodes has a dash in the last column.
	if n, err := fmt.Sscanf(string(out), "%s %s\n%d%% %d", &header, &header, &percent, &inodes); n < 3 {
		t.Fatalf("unexpected output from df: %v: %s", err, out)
	}
	percent = max(percent, inodes)
	// df rounds up, and other tests write to the same disk.
	if math.Abs(100*got-float64(percent)) > 3 {
		t.Errorf("the usage is %.1f%%, but df shows %d%%", 100*got, percent)
	}
}
