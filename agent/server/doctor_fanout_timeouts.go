package server

import (
	"context"
	"sync"
	"time"

	"cube/api"
	"cube/api/doctor"
)

const (
	// factsTimeout is how long one agent has to respond. Agents give up on Docker and on registries sooner than this.
	factsTimeout = 10 * time.Second
	// doctorTimeout is the overall time limit for querying nodes.
	doctorTimeout = 45 * time.Second
	// maxConcurrentFacts is the maximum number of nodes queried concurrently. At one second per node, 5,000 nodes can
	// be queried within doctorTimeout.
	maxConcurrentFacts = 128
)

func (s *Server) askServer(ctx context.Context, m *doctor.Machine) {
	get := s.ServerFacts
	if m.ID != s.cfg.ID {
		get = s.peer(m.ID).ServerFacts
	}
	askMachine(ctx, m, func(ctx context.Context) (*api.MachineFacts, error) { return get(ctx, &struct{}{}) })
}

// askNodes fills in the facts of all nodes for which workerOf returns a client.
func askNodes(ctx context.Context, nodes []doctor.Machine, images map[string][]api.JobImage,
	workerOf func(node string) api.Worker) {
	deadline := time.Now().Add(doctorTimeout)
	slots := make(chan struct{}, maxConcurrentFacts)
	var all sync.WaitGroup
	for i := range nodes {
		m := &nodes[i]
		w := workerOf(m.ID)
		if w == nil {
			continue
		}
		slots <- struct{}{}
		if m.OutOfTime = ctx.Err() != nil || time.Now().After(deadline); m.OutOfTime {
			<-slots
			continue
		}
		all.Go(func() {
			defer func() { <-slots }()
			r := api.FactsRequest{Images: images[m.ID]}
			askMachine(ctx, m, func(ctx context.Context) (*api.MachineFacts, error) { return w.Facts(ctx, &r) })
			if m.Facts != nil {
				m.Facts.LimitForNode(r)
			}
		})
	}
	all.Wait()
}

// askMachine queries a machine and records its response, along with the request and response times.
func askMachine(ctx context.Context, m *doctor.Machine, get func(context.Context) (*api.MachineFacts, error)) {
	const maxError = 300 // bytes
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	m.Asked = time.Now()
	facts, err := get(ctx)
	m.Answered = time.Now()
	switch {
	case err == nil:
		m.Facts = facts
	case ctx.Err() != nil:
		m.Error = "no response within " + factsTimeout.String()
	default:
		m.Error = api.Shorten("request failed: "+err.Error(), maxError)
	}
}
