package ingress

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/agent/server/core/dispatcher"
	"cube/fsm"
	"cube/internal/model"
)

// samplesTimeout is short, because the caller asks again.
const samplesTimeout = 2 * time.Second

// ReadRequestSamples asks the edges for their samples of a service. complete is false if one of them did not answer.
func (s *Service) ReadRequestSamples(ctx context.Context, snapshot *fsm.Snapshot,
	service string) (_ []model.RequestSample, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, samplesTimeout)
	defer cancel()
	edges := snapshot.TrustedEdges()
	samples := make([][]model.RequestSample, len(edges))
	var g errgroup.Group
	g.SetLimit(dispatcher.MaxConcurrentCalls)
	for i, node := range edges {
		g.Go(func() error {
			worker, err := s.dispatcher.WorkerOf(node)
			if err == nil {
				samples[i], err = worker.RequestSamples(ctx, service)
			}
			return err
		})
	}
	complete = g.Wait() == nil
	return slices.Concat(samples...), complete
}
