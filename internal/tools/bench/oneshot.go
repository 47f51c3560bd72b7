package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/tools/bench/cluster"
	"cube/internal/tools/bench/result"
)

// engine is a minimal client for the Docker API. It only supports what is needed to start a container, so that the
// baseline includes no client library overhead.
type engine struct{ http *http.Client }

func newEngine() *engine {
	socket := strings.TrimPrefix(os.Getenv("DOCKER_HOST"), "unix://")
	if socket == "" {
		socket = "/var/run/docker.sock"
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", socket)
	}
	return &engine{&http.Client{Transport: &http.Transport{DialContext: dial}}}
}

func (e *engine) do(ctx context.Context, method, path string, body any) (*http.Response, error) {
	b, err := json.Marshal(body)
	if err != nil {
		return nil, fmt.Errorf("failed to encode %s: %w", path, err)
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, bytes.NewReader(b))
	if err != nil {
		return nil, fmt.Errorf("failed to create the request %s: %w", path, err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := e.http.Do(req)
	if err != nil {
		return nil, fmt.Errorf("failed to connect to the Docker engine: %w", err)
	}
	if resp.StatusCode >= 300 {
		defer resp.Body.Close()
		// Ignore read errors, since the status code alone makes a useful error message.
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 1000))
		return nil, fmt.Errorf("%s %s: %s %s", method, path, resp.Status, text)
	}
	return resp, nil
}

// event is a container start event and the time it was received.
type event struct {
	id, job string
	at      time.Time
}

// events streams container starts until ctx is done.
func (e *engine) events(ctx context.Context) (<-chan event, error) {
	filters := url.QueryEscape(`{"type":["container"],"event":["start"]}`)
	resp, err := e.do(ctx, "GET", "/events?filters="+filters, nil)
	if err != nil {
		return nil, err
	}
	out := make(chan event, 64)
	go func() { // This goroutine exits when ctx is done, because cancellation closes the response body.
		defer close(out)
		defer resp.Body.Close()
		for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
			var m struct {
				Actor struct {
					ID         string
					Attributes map[string]string
				}
			}
			if json.Unmarshal(lines.Bytes(), &m) == nil {
				out <- event{id: m.Actor.ID, job: m.Actor.Attributes["cube.job"], at: time.Now()}
			}
		}
	}()
	return out, nil
}

// startDirectly creates and starts a container the same way Cube would, then removes it. It returns how long the start
// event took to arrive.
func (e *engine) startDirectly(ctx context.Context, started <-chan event) (time.Duration, error) {
	body := map[string]any{
		"Image": helloimage.Tag, "Env": []string{"CUBE_PORT_http=8080"},
		"ExposedPorts": map[string]any{"8080/tcp": struct{}{}},
		"HostConfig": map[string]any{
			"Memory": 128 << 20, "MemorySwap": 128 << 20, "CpuShares": 102,
			"PortBindings": map[string]any{"8080/tcp": []any{map[string]string{"HostIp": "127.0.7.1",
				"HostPort": "19999"}}},
		},
	}
	begin := time.Now()
	resp, err := e.do(ctx, "POST", "/containers/create", body)
	if err != nil {
		return 0, err
	}
	var created struct{ ID string }
	err = json.NewDecoder(resp.Body).Decode(&created)
	resp.Body.Close()
	if err != nil {
		return 0, fmt.Errorf("failed to read the container create response: %w", err)
	}
	resp, err = e.do(ctx, "POST", "/containers/"+created.ID+"/start", nil)
	if err != nil {
		return 0, err
	}
	resp.Body.Close()
	ev, err := awaitEvent(ctx, started, func(ev event) bool { return ev.id == created.ID })
	if err != nil {
		return 0, err
	}
	took := ev.at.Sub(begin)
	resp, err = e.do(ctx, "DELETE", "/containers/"+created.ID+"?force=1", nil)
	if err != nil {
		return 0, err
	}
	return took, resp.Body.Close()
}

func awaitEvent(ctx context.Context, events <-chan event, match func(event) bool) (event, error) {
	deadline := time.NewTimer(30 * time.Second)
	defer deadline.Stop()
	for {
		select {
		case ev, ok := <-events:
			if !ok {
				return event{}, fmt.Errorf("the Docker event stream closed unexpectedly")
			}
			if match(ev) {
				return ev, nil
			}
		case <-deadline.C:
			return event{}, fmt.Errorf("no container started within 30 s")
		case <-ctx.Done():
			return event{}, ctx.Err()
		}
	}
}

// timing breaks down the latency of one container start.
type timing struct {
	toStart time.Duration // time from task submission to the container's start event
	// overhead is the time spent in Cube before the container is created, plus the delay between creating and starting
	// it.
	overhead  time.Duration
	toVisible time.Duration // time from task submission until the API shows it as running
}

// startWithCube submits a task over the HTTP API, times its startup and then stops it.
func startWithCube(ctx context.Context, d *devAgent, proxy *dockerProxy, n int,
	started <-chan event) (t timing, err error) {
	name := fmt.Sprintf("bench-%d", n)
	source := fmt.Sprintf("task %q {\n  image = %q\n  port \"http\" {}\n}\n", name, helloimage.Tag)
	begin := time.Now()
	if _, err := d.api.RegisterJobs(ctx, api.Submission{Source: source, FileName: "bench.hcl"},
		api.WriteMeta{}); err != nil {
		return t, err
	}
	shown := make(chan error, 1)
	go func() { // This goroutine exits once the instance is running or ctx is done.
		err := awaitJob(ctx, d.api, name, func(s *api.JobStatus) bool { return s.Summary.Counts.Running == 1 })
		t.toVisible = time.Since(begin)
		shown <- err
	}()
	ev, err := awaitEvent(ctx, started, func(ev event) bool { return ev.job == name })
	if err != nil {
		return t, err
	}
	if err := <-shown; err != nil {
		return t, err
	}
	m := proxy.latest()
	t.toStart, t.overhead = ev.at.Sub(begin), m.create.Sub(begin)+m.start.Sub(m.created)
	if _, err := d.api.StopJob(ctx, name, api.StopRequest{}, api.WriteMeta{}); err != nil {
		return t, err
	}
	return t, awaitJob(ctx, d.api, name, func(s *api.JobStatus) bool { return s.Summary.Status == api.JobDead })
}

const (
	overheadTarget   = 15 * time.Millisecond // target for Cube's overhead on top of Docker
	visibilityTarget = 20 * time.Millisecond // target delay between container start and visibility in the API
	warmUps          = 2                     // initial runs that are discarded while caches warm up
)

// measureOneshot measures the startup latency of a single task on a real Docker engine.
func measureOneshot(ctx context.Context, args []string) error {
	f := flag.NewFlagSet("oneshot", flag.ContinueOnError)
	var o options
	f.StringVar(&o.cube, "cube", "", "binary to measure; by default it is built from this checkout")
	f.StringVar(&o.json, "json", "", "also write the result to this file")
	runs := f.Int("runs", 50, "number of starts to measure, one at a time")
	if err := f.Parse(args); err != nil {
		return err
	}
	r, err := oneshot(ctx, o.cube, *runs)
	if err != nil {
		return err
	}
	return o.publish(r)
}

// oneshot alternates between starting containers through Cube and starting them directly, so that both are measured
// under the same conditions.
func oneshot(ctx context.Context, cube string, runs int) (_ *result.Result, err error) {
	dir, err := os.MkdirTemp("", "cube-bench-")
	if err != nil {
		return nil, fmt.Errorf("failed to create a directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if cube == "" {
		cube = filepath.Join(dir, "cube")
		if err := cluster.Build(ctx, cube); err != nil {
			return nil, err
		}
	}
	if _, err := helloimage.Ensure(ctx); err != nil {
		return nil, err
	}
	e := newEngine()
	proxy, err := newDockerProxy(e)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, proxy.close()) }()
	d, err := startDev(ctx, cube, "DOCKER_HOST=unix://"+proxy.socket())
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, d.stop()) }()
	started, err := e.events(ctx)
	if err != nil {
		return nil, err
	}
	var bare, with, overhead, shown, diffs []time.Duration
	for n := range runs + warmUps {
		b, err := e.startDirectly(ctx, started)
		if err != nil {
			return nil, err
		}
		t, err := startWithCube(ctx, d, proxy, n, started)
		if err != nil {
			return nil, err
		}
		if n < warmUps {
			continue
		}
		bare, with, overhead = append(bare, b), append(with, t.toStart), append(overhead, t.overhead)
		shown, diffs = append(shown, t.toVisible-t.toStart), append(diffs, t.toStart-b)
	}
	r := result.New("oneshot")
	r.Set("runs", runs)
	ms := func(d []time.Duration, p int) float64 { return float64(percentile(d, p)) / float64(time.Millisecond) }
	r.AtMost("time added by Cube, p50", ms(overhead, 50), "ms",
		float64(overheadTarget.Milliseconds()))
	r.Add("time added by Cube, p90", ms(overhead, 90), "ms")
	r.AtMost("time until the API shows a started container, p50", ms(shown, 50), "ms",
		float64(visibilityTarget.Milliseconds()))
	r.Add("time until the API shows a started container, p90", ms(shown, 90), "ms")
	r.Add("Docker alone: create and start, p50", ms(bare, 50), "ms")
	r.Add("with Cube: submit to container start, p50", ms(with, 50), "ms")
	r.Add("pairwise difference between Cube and Docker, p50", ms(diffs, 50), "ms")
	r.Note("Runs alternate between Docker alone and a single -dev agent.")
	r.Note("Cube's overhead is smaller than Docker's jitter, so a proxy between Cube and Docker measures it.")
	r.Note("The pairwise difference includes Docker's jitter.")
	return r, nil
}

// formatPercentiles formats the median and the 90th percentile.
func formatPercentiles(d []time.Duration) string {
	tenths := func(d time.Duration) time.Duration { return d.Round(100 * time.Microsecond) }
	return fmt.Sprintf("%s (%s)", tenths(percentile(d, 50)), tenths(percentile(d, 90)))
}

func percentile(d []time.Duration, p int) time.Duration {
	s := slices.Sorted(slices.Values(d))
	return s[(len(s)-1)*p/100]
}
