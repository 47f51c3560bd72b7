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
	out, err := exec.Command("df", "--output=pcent", info.DockerRootDir).CombinedOutput()
	if err != nil {
		t.Fatalf("df: %v: %s", err, out)
	}
	var header string
	var percent int
	if _, err := fmt.Sscanf(string(out), "%s\n%d", &header, &percent); err != nil {
		t.Fatalf("unexpected output from df: %v: %s", err, out)
	}
	// df rounds up, and other tests write to the same disk.
	if math.Abs(100*got-float64(percent)) > 3 {
		t.Errorf("the usage is %.1f%%, but df shows %d%%", 100*got, percent)
	}
}
