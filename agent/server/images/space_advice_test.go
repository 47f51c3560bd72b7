package images

import (
	"strings"
	"testing"
)

func TestAdviceFitsTheShortage(t *testing.T) {
	const mib = 1 << 20
	unused := []string{"web:1 (1 MiB)"}
	for want, s := range map[string]shortage{
		"(image_store_size)":      {},
		"Delete unused images":    {unused: unused},
		"prune' on s1 to free":    {unused: unused, missingOnDisk: 100 * mib, buildCache: 80 * mib},
		"s1, or delete unused":    {unused: unused, missingOnDisk: 100 * mib, buildCache: mib},
		"s1, or enlarge its disk": {missingOnDisk: 100 * mib},
	} {
		s.server = "s1"
		got := s.advice()
		raisesLimitOfFullDisk := s.missingOnDisk > 0 && strings.Contains(got, "image_store_size")
		if !strings.Contains(got, want) || raisesLimitOfFullDisk {
			t.Errorf("%+v: got %q, want %q", s, got, want)
		}
	}
}
