package server

import (
	"testing"

	"cube/api"
	"cube/api/rest"
	"cube/internal/memnet"
)

// TestVersionIsEncodedOnce checks that a version is encoded once for all nodes and polls.
func TestVersionIsEncodedOnce(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		encoded := map[uint64]int{}
		m := c.start(1, "s1", t.TempDir(), func(cfg *Config) {
			cfg.EncodeJob = func(j *api.Job) ([]byte, error) {
				encoded[j.Version]++
				return rest.EncodeJob(j)
			}
		})
		leaderOf(m)
		var nodes []*node
		for i := 1; i <= 3; i++ {
			n := c.node(i)
			n.connect(m)
			n.register(m)
			nodes = append(nodes, n)
		}
		m.register(job("web", 90))
		for range 2 {
			for _, n := range nodes {
				n.index = 0
				if a := n.poll(); len(a.Assignments) == 0 || len(a.Specs) != 1 {
					t.Errorf("got %d assignments and %d job versions", len(a.Assignments), len(a.Specs))
				}
			}
		}
		if len(encoded) != 1 || encoded[1] != 1 {
			t.Errorf("number of encodings by version: %v", encoded)
		}
	})
}
