package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"cube/agent"
	"cube/agent/config"
	"cube/api"
	"cube/api/rest"
	"cube/client/driver"
	"cube/client/driver/fake"
)

// measureSubmitLatency measures the time from submitting a task file until the driver is called, so Docker is not
// involved. This includes parsing the file, committing one log entry each for the job and the plan, and answering the
// node's poll. The agents run in-process and communicate over loopback. Each log entry is synced to disk, except in
// -dev mode.
func measureSubmitLatency(ctx context.Context, runs int, row addRow) error {
	for _, c := range []struct {
		description string
		servers     int // 0 means one -dev agent
		target      string
	}{
		{"-dev", 0, ""},
		{"a server and a client", 1, "<= 5ms"},
		{"three servers and a client", 3, ""},
	} {
		took, err := sampleSubmitLatency(ctx, c.servers, runs)
		if err != nil {
			return fmt.Errorf("%s: %w", c.description, err)
		}
		row("submit to driver call, "+c.description+", p50 (p90)", formatPercentiles(took), c.target)
	}
	return nil
}

func sampleSubmitLatency(ctx context.Context, servers, runs int) (took []time.Duration, err error) {
	dir, err := os.MkdirTemp("", "cube-bench-")
	if err != nil {
		return nil, fmt.Errorf("failed to create a directory: %w", err)
	}
	defer os.RemoveAll(dir)
	called := make(chan time.Time, 1)
	engine := fake.NewEngine()
	drivers := func(o driver.Owner) ([]driver.Driver, error) {
		return []driver.Driver{timingDriver{engine.Driver(o), called}}, nil
	}
	var group agents
	defer func() { err = errors.Join(err, group.stop()) }()
	if servers == 0 {
		c := config.Dev()
		c.Bind, c.Client.Drivers = "127.0.7.2", drivers
		if err := group.start(ctx, c); err != nil {
			return nil, err
		}
	}
	for i := range servers {
		c := config.Config{Name: fmt.Sprintf("s%d", i), Bind: fmt.Sprintf("127.0.7.%d", 10+i),
			DataDir: filepath.Join(dir, fmt.Sprintf("s%d", i))}
		c.Server = config.Server{Enabled: true, BootstrapExpect: servers}
		if i > 0 {
			c.Join = []string{"127.0.7.10"}
		}
		if err := group.start(ctx, c); err != nil {
			return nil, err
		}
	}
	if servers > 0 {
		c := config.Config{Name: "node", Bind: "127.0.7.9", DataDir: filepath.Join(dir, "node"),
			Join: []string{"127.0.7.10"}}
		c.Client = config.Client{Enabled: true, Drivers: drivers}
		if err := group.start(ctx, c); err != nil {
			return nil, err
		}
	}
	apiClient, err := rest.NewClient(group.address)
	if err != nil {
		return nil, err
	}
	if err := awaitNodeReady(ctx, apiClient); err != nil {
		return nil, err
	}
	const warm = 5
	for n := range runs + warm {
		one, err := submit(ctx, apiClient, n, called)
		if err != nil {
			return nil, err
		}
		if n >= warm {
			took = append(took, one)
		}
	}
	return took, nil
}

// submit runs a task and returns the latency from submission to the driver call. It then stops the task and waits for
// it to exit so that runs do not interfere with each other.
func submit(ctx context.Context, apiClient *rest.Client, n int, called <-chan time.Time) (time.Duration, error) {
	name := fmt.Sprintf("bench-%d", n)
	source := fmt.Sprintf("task %q {\n  driver = \"fake\"\n  image = \"none\"\n  port \"http\" {}\n}\n", name)
	begin := time.Now()
	if _, err := apiClient.RegisterJobs(ctx, api.Submission{Source: source, FileName: "bench.hcl"},
		api.WriteMeta{}); err != nil {
		return 0, err
	}
	var at time.Time
	select {
	case at = <-called:
	case <-time.After(30 * time.Second):
		return 0, fmt.Errorf("the driver was not called within 30 s")
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if err := awaitJob(ctx, apiClient, name,
		func(s *api.JobStatus) bool { return s.Summary.Counts.Running == 1 }); err != nil {
		return 0, err
	}
	if _, err := apiClient.StopJob(ctx, name, api.StopRequest{}, api.WriteMeta{}); err != nil {
		return 0, err
	}
	return at.Sub(begin),
		awaitJob(ctx, apiClient, name, func(s *api.JobStatus) bool { return s.Summary.Status == api.JobDead })
}

// awaitJob polls the job with blocking queries until its status satisfies the predicate.
func awaitJob(ctx context.Context, apiClient *rest.Client, name string, wanted func(*api.JobStatus) bool) error {
	q := api.Query{}
	for {
		s, meta, err := apiClient.Job(ctx, name, q)
		if err != nil {
			return err
		}
		if wanted(s) {
			return nil
		}
		q = api.Query{Index: meta.Index, Wait: 10 * time.Second}
	}
}

// awaitNodeReady waits until there is a leader and the only node is ready.
func awaitNodeReady(ctx context.Context, apiClient *rest.Client) error {
	deadline := time.Now().Add(30 * time.Second)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for time.Now().Before(deadline) && ctx.Err() == nil {
		nodes, _, err := apiClient.ListNodes(ctx, api.Query{})
		if err == nil && len(nodes) == 1 && nodes[0].Status == api.NodeReady {
			return nil
		}
		<-tick.C
	}
	return errors.Join(ctx.Err(), fmt.Errorf("no node was ready after 30 s"))
}

// timingDriver wraps the fake driver and reports the time of each Start call.
type timingDriver struct {
	driver.Driver
	called chan<- time.Time
}

func (s timingDriver) Start(ctx context.Context, c *driver.Config,
	p driver.Progress) (driver.Handle, time.Time, error) {
	s.called <- time.Now()
	return s.Driver.Start(ctx, c, p)
}

// agents is a group of in-process agents.
type agents struct {
	address string // address of the first agent's HTTP API
	cancel  []context.CancelFunc
	ended   []chan error
}

func (g *agents) start(ctx context.Context, c config.Config) error {
	a, err := agent.New(c, io.Discard)
	if err != nil {
		return err
	}
	if g.address == "" {
		g.address = "http://" + c.Bind + ":5555"
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx) }() // The stop method waits for this goroutine to exit.
	g.cancel, g.ended = append(g.cancel, cancel), append(g.ended, ended)
	return nil
}

// stop stops the agents in reverse order.
func (g *agents) stop() error {
	var err error
	for i := len(g.cancel) - 1; i >= 0; i-- {
		g.cancel[i]()
		err = errors.Join(err, <-g.ended[i])
	}
	return err
}
