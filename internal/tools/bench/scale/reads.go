package scale

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/internal/tools/bench/result"
)

// timeReads reports how long people wait for the status: the first time, and the median of some more.
func (s *testbed) timeReads(ctx context.Context, r *result.Result) error {
	command := func(args ...string) func() error {
		return func() error { return s.c.Command(ctx, s.leader, args...) }
	}
	overview := func() error {
		_, _, err := s.apiClient.ClusterStatus(ctx, api.Query{})
		return err
	}
	for _, read := range []struct {
		name string
		run  func() error
	}{
		{"the overview's request", overview},
		{"cube status", command("status")},
		{"cube cluster status", command("cluster", "status")},
		{"cube node status", command("node", "status")},
	} {
		var took []float64
		for range 4 {
			began := time.Now()
			if err := read.run(); err != nil {
				return err
			}
			took = append(took, time.Since(began).Seconds())
		}
		r.Add(read.name+", first", took[0], "s")
		r.Add(read.name+", again", slices.Sorted(slices.Values(took[1:]))[1], "s")
	}
	return nil
}
