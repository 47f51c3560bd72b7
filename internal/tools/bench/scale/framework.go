package scale

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/api"
	"cube/api/rest"
	"cube/internal/tools/bench/load"
	"cube/internal/tools/bench/result"
)

// Framework sends short runs through a scheduler of its own, which takes offers and reads every result.
type Framework struct {
	Runs     int
	Parallel int // runs in flight
	RunFor   time.Duration
}

const frameworkJob = "lab:piece"

// Run measures the rate and the delay of the runs, and how long another namespace waits for its jobs meanwhile.
func (f Framework) Run(ctx context.Context, cfg Config) (_ *result.Result, err error) {
	s, err := startTestbed(ctx, cfg, cfg.Nodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	client, err := f.register(ctx, s)
	if err != nil {
		return nil, err
	}
	r := result.New("framework")
	for name, v := range map[string]any{"runs": f.Runs, "parallel": f.Parallel, "run-for": f.RunFor,
		"nodes": cfg.Nodes, "servers": cfg.Cluster.Servers, "concurrency": cfg.Concurrency} {
		r.Set(name, v)
	}
	r.Note("The nodes are simulated. The framework uses a ci token over TLS, and its job keeps all results")
	before, err := s.takeSample(ctx)
	if err != nil {
		return nil, err
	}
	err = s.withProfiling(ctx, r, 10, func() error {
		return s.withTimeout(ctx, func(ctx context.Context) error { return f.measure(ctx, s, client, r) })
	})
	if err != nil {
		return nil, err
	}
	after, err := s.takeSample(ctx)
	if err != nil {
		return nil, err
	}
	r.Add("peak RSS of the leader", 1024*s.leaderMemory(after), "MiB")
	return r, s.reportUsage(ctx, r, before, after, f.Runs)
}

// register submits the job, and returns a client with the rights of a framework.
func (f Framework) register(ctx context.Context, s *testbed) (*rest.Client, error) {
	if err := s.withTimeout(ctx, s.awaitOffload); err != nil {
		return nil, err
	}
	source := fmt.Sprintf(`task "piece" {
		type   = "batch"
		driver = "fake"
		config { run_for = %q }
		parameterized {
			parallel = %d
			keep     = %d
		}
	}`, f.RunFor, f.Parallel, api.MaxKeep)
	namespace := api.NamespaceOf(frameworkJob)
	_, err := s.apiClient.RegisterJobs(ctx, api.Submission{Source: source, Namespace: namespace}, api.WriteMeta{})
	if err != nil {
		return nil, err
	}
	token, err := s.apiClient.CreateToken(ctx,
		api.TokenRequest{Name: "framework", Role: api.RoleCI, Namespace: namespace}, api.WriteMeta{})
	if err != nil {
		return nil, err
	}
	return rest.Connect(token.Address, token.Secret)
}

func (f Framework) measure(ctx context.Context, s *testbed, client *rest.Client, r *result.Result) error {
	sent, read := make([]piece, f.Runs), make([]piece, f.Runs)
	var others []time.Duration
	began, done := time.Now(), make(chan struct{})
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return dispatchPieces(ctx, client, s.cfg.Concurrency, sent) })
	g.Go(func() error {
		defer close(done)
		return readPieces(ctx, client, read)
	})
	g.Go(func() (err error) {
		others, err = s.timeOtherJobs(ctx, done)
		return err
	})
	if err := g.Wait(); err != nil {
		return err
	}
	var delays []time.Duration
	var last time.Time
	for i := range sent {
		if sent[i].node != read[i].node {
			return fmt.Errorf("piece %d was sent to %s, but ran on %s", i, sent[i].node, read[i].node)
		}
		delays = append(delays, read[i].at.Sub(sent[i].at)-f.RunFor)
		last = api.Latest(last, read[i].at)
	}
	r.Add("runs", float64(f.Runs)/last.Sub(began).Seconds(), "/s")
	r.Add("dispatch to result, less the run itself, p50", percentile(delays, 50, time.Millisecond), "ms")
	r.Add("dispatch to result, less the run itself, p99", percentile(delays, 99, time.Millisecond), "ms")
	r.Add("submit to running in another namespace, p50", percentile(others, 50, time.Millisecond), "ms")
	r.Add("submit to running in another namespace, slowest", percentile(others, 100, time.Millisecond), "ms")
	return nil
}

// piece says when a run was dispatched or its result was read, and with which node.
type piece struct {
	at   time.Time
	node string
}

// dispatchPieces gives one piece to each node that is offered, until all are sent.
func dispatchPieces(ctx context.Context, client *rest.Client, concurrency int, sent []piece) error {
	var q api.Query
	for next := 0; next < len(sent); {
		offers, meta, err := client.JobOffers(ctx, frameworkJob, q)
		if err != nil {
			return err
		}
		q.Index = meta.Index
		var g errgroup.Group
		g.SetLimit(concurrency)
		for node, offer := range offers.Nodes {
			if next == len(sent) || !offers.Take(node, offers.Size) {
				continue
			}
			i := next
			next++
			g.Go(func() error {
				sent[i] = piece{time.Now(), offer.Node}
				_, err := client.DispatchJob(ctx, frameworkJob, api.DispatchRequest{ID: strconv.Itoa(i),
					Node: offer.NodeID, Resources: api.RunSize{Memory: offers.Size.Memory}}, api.WriteMeta{})
				return err
			})
		}
		if err := g.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// readPieces fails unless each piece completes, and is reported once.
func readPieces(ctx context.Context, client *rest.Client, read []piece) error {
	var q api.Query
	for left := len(read); left > 0; {
		runs, meta, err := client.JobResults(ctx, frameworkJob, q)
		if err != nil {
			return err
		}
		q.Index = meta.Index
		for _, run := range runs {
			i, err := strconv.Atoi(run.ID)
			if err != nil || run.Status != api.JobComplete || read[i] != (piece{}) {
				return fmt.Errorf("unexpected result: %+v", run)
			}
			read[i] = piece{time.Now(), run.Node}
			left--
		}
	}
	return nil
}

// timeOtherJobs submits a service every second until done is closed, and returns how long each took to run.
func (s *testbed) timeOtherJobs(ctx context.Context, done <-chan struct{}) (took []time.Duration, _ error) {
	for {
		job, began := load.Job{Name: fmt.Sprint("other-", len(took)), Count: 1, CPU: 0.1, Memory: 32}, time.Now()
		if _, err := s.apiClient.RegisterJobs(ctx, api.Submission{Source: job.Source()}, api.WriteMeta{}); err != nil {
			return nil, err
		}
		for status, err := range rest.WatchJob(ctx, s.apiClient, job.Name) {
			if err == nil && status.Summary.Counts.Running == 1 {
				break
			}
		}
		took = append(took, time.Since(began))
		select {
		case <-done:
			return took, ctx.Err()
		case <-time.After(time.Second):
		}
	}
}
