//go:build integration && long

package web

import (
	"testing"

	"cube/internal/test/tier"
)

func TestRealBackendsWithNewSeeds(t *testing.T) {
	backends := startBackends(t)
	tier.Search(t, 20, func(t *testing.T, seed uint64) { probeBackends(t, backends, seed) })
}
