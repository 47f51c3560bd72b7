// Package watch measures the notification latency and server-side cost of large numbers of blocking queries.
package watch

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/api"
	"cube/internal/tools/bench/cluster"
	"cube/internal/tools/bench/process"
	"cube/internal/tools/bench/result"
)

// Config configures the scenario.
type Config struct {
	Cluster  cluster.Config
	Queries  int  // number of open queries
	Changes  int  // number of sequential changes to make
	Follower bool // Follower makes the clients send stale queries to a follower instead of querying the leader.
	// Watch holds the command-line arguments that run this binary as the watcher process. The arguments for Watchers
	// are appended to them.
	Watch    []string
	Progress func(format string, args ...any)
}

const (
	jobName        = "watched"
	watcherTimeout = 60 * time.Second // watcherTimeout allows enough time to open ten thousand connections.
)

// Run starts a cluster, opens the blocking queries, updates the watched job, and reports how long the queries take to
// return.
func Run(ctx context.Context, cfg Config) (_ *result.Result, err error) {
	servers, err := cluster.Start(ctx, cfg.Cluster)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, servers.Stop()) }()
	leader, ok := servers.Leader(ctx)
	if !ok {
		return nil, errors.New("no leader")
	}
	// Watch the job's version list, because it changes exactly once per submission. The job's status is unsuitable,
	// since it changes a second time when the job is scheduled.
	target, query := leader, "/v1/jobs/"+jobName+"/versions?"
	if cfg.Follower {
		if servers.Size() < 2 {
			return nil, errors.New("a single server has no follower: use -servers 3")
		}
		target, query = (leader+1)%servers.Size(), query+"stale&"
	}
	apiClient := servers.API(leader)
	registered, err := apiClient.RegisterJobs(ctx, change(0), api.WriteMeta{})
	if err != nil {
		return nil, err
	}
	before, err := awaitIdle(ctx, servers, target)
	if err != nil {
		return nil, err
	}
	r := result.New("watch")
	r.Set("queries", cfg.Queries)
	r.Set("changes", cfg.Changes)
	r.Set("servers", servers.Size())
	r.Set("target", map[bool]string{false: "the leader", true: "a follower"}[cfg.Follower])
	w, err := start(cfg, strings.TrimPrefix(servers.API(target).Address(), "http://"), query,
		registered.Index, servers.Dir())
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.stop()) }()
	if err := w.expect(ctx, "ready"); err != nil {
		return nil, err
	}
	open, err := awaitIdle(ctx, servers, target)
	if err != nil {
		return nil, err
	}
	reads, err := readCount(ctx, servers, target)
	if err != nil {
		return nil, err
	}
	settled := func() error { _, err := awaitIdle(ctx, servers, target); return err }
	if err := measureChanges(ctx, cfg, apiClient, w, settled, r); err != nil {
		return nil, err
	}
	since, err := readCount(ctx, servers, target)
	if err != nil {
		return nil, err
	}
	r.Add("state reads per change", (since-reads)/float64(cfg.Changes), "")
	after, err := servers.Usage(target)
	if err != nil {
		return nil, err
	}
	per := func(bytes int64) float64 { return float64(bytes-before.RSS) / float64(cfg.Queries) / 1000 }
	r.Add("server memory per open query", per(open.RSS), "kB")
	r.Add("server memory per query, peak", per(after.PeakRSS), "kB")
	r.Add("server connections", float64(open.OpenFDs-before.OpenFDs), "")
	r.Note("Latency includes the write itself. Both ends of all %d connections run on the same machine.", cfg.Queries)
	return r, nil
}

// measureChanges makes the changes one at a time and adds their metrics to r. Before each change, it waits until all
// queries are open again.
func measureChanges(ctx context.Context, cfg Config, apiClient api.Jobs, w *watchers, settled func() error,
	r *result.Result) error {
	var each, last, written []float64
	var length uint64
	for n := range cfg.Changes {
		began := time.Now()
		if _, err := apiClient.RegisterJobs(ctx, change(n+1), api.WriteMeta{}); err != nil {
			return err
		}
		written = append(written, milliseconds(time.Since(began)))
		round, err := w.round(ctx)
		if err != nil {
			return err
		}
		if round.Different > 0 {
			return fmt.Errorf("change %d: %d responses do not have index %d", n, round.Different, round.Index)
		}
		slowest := 0.0
		length = max(length, round.Length)
		for _, at := range round.At {
			took := milliseconds(time.Unix(0, at).Sub(began))
			each = append(each, took)
			slowest = max(slowest, took)
		}
		last = append(last, slowest)
		cfg.Progress("%d of %d: the change reached all clients after %.0f ms", n+1, cfg.Changes, slowest)
		if err := errors.Join(w.expect(ctx, "again"), settled()); err != nil {
			return err
		}
	}
	r.Add("time until a change reaches all clients, p50", percentile(last, 0.5), "ms")
	r.Add("time until a change reaches all clients, slowest", percentile(last, 1), "ms")
	r.Add("change to any client, p50", percentile(each, 0.5), "ms")
	r.Add("notification latency per client, p99", percentile(each, 0.99), "ms")
	r.Add("write, p50", percentile(written, 0.5), "ms")
	r.Add("response size", float64(length), "B")
	return nil
}

// readCount returns the number of state reads that server i has performed and encoded for HTTP clients.
func readCount(ctx context.Context, servers *cluster.Cluster, i int) (float64, error) {
	m, err := servers.Metrics(ctx, i)
	if err != nil {
		return 0, err
	}
	return m["cube_reads_total"], nil
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// percentile returns the p-quantile of values, where p is between 0 and 1.
func percentile(values []float64, p float64) float64 {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return sorted[min(len(sorted)-1, int(p*float64(len(sorted))))]
}

// change returns a submission that updates the job in place. The job cannot be placed on any node.
func change(n int) api.Submission {
	source := fmt.Sprintf("task %q {\n  driver = \"fake\"\n  image = \"none\"\n  count = %d\n}\n", jobName, 1+n%2)
	return api.Submission{Source: source, FileName: "watch.hcl"}
}

// awaitIdle waits for CPU usage on server i to drop to near zero and returns the server's resource usage.
func awaitIdle(ctx context.Context, servers *cluster.Cluster, i int) (process.Usage, error) {
	const interval, busy = 500 * time.Millisecond, 30 * time.Millisecond
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for last := time.Duration(-1); ; {
		u, err := servers.Usage(i)
		if err != nil {
			return u, err
		}
		if last >= 0 && u.CPU-last < busy {
			return u, nil
		}
		last = u.CPU
		select {
		case <-tick.C:
		case <-ctx.Done():
			return u, ctx.Err()
		}
	}
}

// watchers is a handle to the child process that issues the blocking queries.
type watchers struct {
	process *process.Process
	in      io.Closer // the process exits when this is closed
	lines   chan string
}

func start(cfg Config, address, query string, index uint64, dir string) (*watchers, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("failed to locate the current executable: %w", err)
	}
	inRead, inWrite, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("failed to create a pipe to the watchers: %w", err)
	}
	outRead, outWrite, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("failed to create a pipe from the watchers: %w", err)
	}
	args := append(slices.Clone(cfg.Watch), address, query, strconv.FormatUint(index, 10), strconv.Itoa(cfg.Queries))
	p, err := process.Start(self, args, filepath.Join(dir, "watchers.log"),
		func(cmd *exec.Cmd) { cmd.Stdin, cmd.Stdout = inRead, outWrite })
	inRead.Close() // The child has its own copies of these descriptors.
	outWrite.Close()
	if err != nil {
		inWrite.Close() // The child failed to start, so close our ends of the pipes too.
		outRead.Close()
		return nil, err
	}
	w := &watchers{process: p, in: inWrite, lines: make(chan string)}
	go func() { // This goroutine exits when the child closes its stdout.
		defer close(w.lines)
		defer outRead.Close()
		s := bufio.NewScanner(outRead)
		s.Buffer(nil, 64<<20)
		for s.Scan() {
			w.lines <- s.Text()
		}
	}()
	return w, nil
}

func (w *watchers) line(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, watcherTimeout)
	defer cancel()
	select {
	case line, ok := <-w.lines:
		if ok {
			return line, nil
		}
		<-w.process.Exited()
		return "", fmt.Errorf("the watchers exited: %w", w.process.Err())
	case <-ctx.Done():
		return "", fmt.Errorf("failed waiting for the watchers: %w", ctx.Err())
	}
}

func (w *watchers) expect(ctx context.Context, word string) error {
	line, err := w.line(ctx)
	if err == nil && line != word {
		err = fmt.Errorf("the watchers sent %.100q, want %q", line, word)
	}
	return err
}

func (w *watchers) round(ctx context.Context) (r round, err error) {
	line, err := w.line(ctx)
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal([]byte(line), &r); err != nil {
		return r, fmt.Errorf("invalid message %.100q from the watchers: %w", line, err)
	}
	return r, nil
}

// stop stops the process.
func (w *watchers) stop() error {
	err := w.in.Close()
	for range w.lines { // discard further output
	}
	ctx, cancel := context.WithTimeout(context.Background(), watcherTimeout)
	defer cancel()
	return errors.Join(err, w.process.Stop(ctx))
}
