package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/tools/bench/result"
)

// measureSandbox starts exec and Docker tasks by turns on one agent. It needs root.
func measureSandbox(ctx context.Context, args []string) (err error) {
	f := flag.NewFlagSet("sandbox", flag.ContinueOnError)
	var o options
	f.StringVar(&o.cube, "cube", "bin/cube", "binary to measure")
	f.StringVar(&o.json, "json", "", "also write the result to this file")
	runs := f.Int("runs", 30, "number of starts to measure for each driver")
	if err := f.Parse(args); err != nil {
		return err
	}
	if _, err := helloimage.Ensure(ctx); err != nil {
		return err
	}
	d, err := startDev(ctx, o.cube)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.stop()) }()
	drivers := []struct{ name, program string }{
		{"exec", "command = \"sleep\"\nargs = [\"600\"]"},
		{"docker", fmt.Sprintf("image = %q", helloimage.Tag)},
	}
	took := map[string][]time.Duration{}
	for n := range max(1, *runs) + warmUps {
		for _, with := range drivers {
			name := fmt.Sprint(with.name, "-", n)
			one, err := timeToRunning(ctx, d, name,
				fmt.Sprintf("task %q {\ndriver = %q\n%s\nport \"http\" {}\n}\n", name, with.name, with.program))
			if err != nil {
				return fmt.Errorf("failed to run %s (this needs root, runc and Docker): %w", name, err)
			}
			took[with.name] = append(took[with.name], one)
		}
	}
	ms := func(driver string, p int) float64 { return percentile(took[driver][warmUps:], p).Seconds() * 1000 }
	r := result.New("sandbox")
	r.Set("runs", *runs)
	for _, with := range drivers {
		r.Add(with.name+": submission to running, p50", ms(with.name, 50), "ms")
		r.Add(with.name+": submission to running, p90", ms(with.name, 90), "ms")
	}
	r.AtMost("exec's share of Docker's time, p50", 100*ms("exec", 50)/ms("docker", 50), "%", 33.3)
	r.Note("Each task is a new job with one port. The program and the image are already on the node.")
	return o.publish(r)
}

// timeToRunning submits a task, measures the time until the API shows it as running, and stops it.
func timeToRunning(ctx context.Context, d *devAgent, name, source string) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	begin := time.Now()
	_, err := d.api.RegisterJobs(ctx, api.Submission{Source: source, FileName: "bench.hcl"}, api.WriteMeta{})
	if err == nil {
		err = awaitJob(ctx, d.api, name, func(s *api.JobStatus) bool { return s.Summary.Counts.Running == 1 })
	}
	took := time.Since(begin)
	if err == nil {
		_, err = d.api.StopJob(ctx, name, api.StopRequest{}, api.WriteMeta{})
	}
	if err == nil {
		err = awaitJob(ctx, d.api, name, func(s *api.JobStatus) bool { return s.Summary.Status == api.JobDead })
	}
	return took, err
}
