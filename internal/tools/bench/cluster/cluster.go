// Package cluster runs the servers for a scenario. Each server is a separate cube process with its own loopback address
// and an on-disk Raft log with fsync enabled.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cube/agent/config"
	"cube/api"
	"cube/api/rest"
	"cube/internal/tools/bench/process"
)

const (
	// readyTimeout allows for several gossip state syncs, which a server needs if it misses a broadcast.
	readyTimeout = 3 * time.Minute
	// stopTimeout gives a server time to transfer leadership and flush its state to disk.
	stopTimeout  = 30 * time.Second
	pollInterval = 10 * time.Millisecond // there is no readiness notification, so we have to poll
)

// Config configures a cluster.
type Config struct {
	Servers int
	Cube    string // path to the binary; if empty, it is built from this checkout
	Dir     string // directory for data and logs; defaults to a temporary directory that Stop deletes
	Debug   bool   // enable profiling

	Settings *api.Settings // optional
}

// Cluster is a set of running servers. Its methods are not safe for concurrent use, but the clients returned by API
// are.
type Cluster struct {
	cfg      Config
	dir      string
	cube     string
	network  string // prefix of the servers' addresses, such as "127.x.y."
	servers  []*server
	stopping bool
}

type server struct {
	name, address string
	process       *process.Process // nil while the server is down
	api           *rest.Client
}

// Start starts the servers and blocks until they agree on a leader. The caller must call Stop.
func Start(ctx context.Context, cfg Config) (_ *Cluster, err error) {
	c := &Cluster{cfg: cfg, dir: cfg.Dir, cube: cfg.Cube}
	if cfg.Dir == "" {
		c.dir, err = os.MkdirTemp("", "cube-bench-")
		if err != nil {
			return nil, fmt.Errorf("failed to create a directory for the servers: %w", err)
		}
	} else if err := createDataDir(cfg.Dir); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.Stop())
		}
	}()
	if c.cube == "" {
		c.cube = filepath.Join(c.dir, "cube")
		if err := Build(ctx, c.cube); err != nil {
			return nil, err
		}
	}
	c.cube, err = filepath.Abs(c.cube)
	if err != nil {
		return nil, fmt.Errorf("failed to find the binary: %w", err)
	}
	c.network, err = freeNetwork()
	if err != nil {
		return nil, err
	}
	if err := c.configure(); err != nil {
		return nil, err
	}
	for i := range cfg.Servers {
		address := fmt.Sprint(c.network, i+1)
		api, err := rest.NewClient(fmt.Sprintf("http://%s:%d", address, config.DefaultHTTPPort))
		if err != nil {
			return nil, err
		}
		c.servers = append(c.servers, &server{name: fmt.Sprintf("s%d", i+1), address: address, api: api})
		if err := c.launch(i); err != nil {
			return nil, err
		}
	}
	if err := c.AwaitLeader(ctx); err != nil || cfg.Settings == nil {
		return c, err
	}
	_, err = c.API(0).ApplySettings(ctx, api.SettingsRequest{Settings: *cfg.Settings}, api.WriteMeta{})
	return c, err
}

// createDataDir creates dir. It fails if dir contains data from a previous run, which the servers would otherwise
// resume from.
func createDataDir(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("failed to create a directory for the servers: %w", err)
	}
	left, err := filepath.Glob(filepath.Join(dir, "s[0-9]"))
	if err != nil {
		return fmt.Errorf("failed to list the data directory: %w", err)
	}
	if len(left) > 0 {
		return fmt.Errorf("%s contains data from a previous run: delete it or choose another -dir", dir)
	}
	return nil
}

// Build builds the binary from this checkout in the same way as make build.
func Build(ctx context.Context, path string) error {
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-ldflags",
		"-s -w", "-o", path, "cube")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("failed to build the binary to measure (run this inside the checkout or use -cube): %w\n%s",
			err, out)
	}
	return nil
}

// freeNetwork finds an unused loopback network, because several runs may share a machine.
func freeNetwork() (string, error) {
	pid := os.Getpid()
	for n := range 64 {
		network := fmt.Sprintf("127.%d.%d.", 64+(pid>>8+n)%128, pid&0xff)
		l, err := net.Listen("tcp", fmt.Sprintf("%s1:%d", network, config.DefaultRPCPort))
		if err != nil {
			continue
		}
		return network, l.Close()
	}
	return "", fmt.Errorf("all 64 loopback networks are in use")
}

// configure writes a config file for the settings that have no flag.
func (c *Cluster) configure() error {
	text := fmt.Sprintf("debug = %v\n", c.cfg.Debug)
	if err := os.WriteFile(c.configFile(), []byte(text), 0o644); err != nil {
		return fmt.Errorf("failed to write the servers' configuration: %w", err)
	}
	return nil
}

func (c *Cluster) configFile() string { return filepath.Join(c.dir, "server.hcl") }

func (c *Cluster) launch(i int) error {
	s := c.servers[i]
	args := []string{
		"agent", "-server", "-name", s.name, "-bind", s.address, "-data-dir", filepath.Join(c.dir, s.name),
		"-config", c.configFile(), "-bootstrap-expect", fmt.Sprint(c.cfg.Servers),
	}
	if i > 0 {
		args = append(args, "-join", c.servers[0].address)
	}
	var err error
	s.process, err = process.Start(c.cube, args, c.Log(i), nil)
	return err
}

// Log returns the path to the log file for server i.
func (c *Cluster) Log(i int) string { return filepath.Join(c.dir, c.servers[i].name+".log") }

// Dir returns the directory containing the servers' data and logs.
func (c *Cluster) Dir() string { return c.dir }

// Size returns the number of servers, running or not.
func (c *Cluster) Size() int { return len(c.servers) }

// API returns an HTTP API client for server i.
func (c *Cluster) API(i int) *rest.Client { return c.servers[i].api }

// Command runs a command of Cube's against a server, and discards its output. The exit code 2 of 'cube status' only
// means that there are problems.
func (c *Cluster) Command(ctx context.Context, i int, args ...string) error {
	cmd := exec.CommandContext(ctx, c.cube, append(args, "-address", c.API(i).Address())...)
	out, err := cmd.CombinedOutput()
	if err != nil && cmd.ProcessState.ExitCode() != 2 {
		return fmt.Errorf("cube %s: %w: %.300s", args[0], err, out)
	}
	return nil
}

// RPC returns the addresses that nodes connect to.
func (c *Cluster) RPC() []string {
	var out []string
	for _, s := range c.servers {
		out = append(out, fmt.Sprintf("%s:%d", s.address, config.DefaultRPCPort))
	}
	return out
}

// Leader returns the index of the server that reports itself as leader. ok is false if there is none.
func (c *Cluster) Leader(ctx context.Context) (i int, ok bool) {
	for i, s := range c.servers {
		if s.process == nil {
			continue
		}
		if h, err := s.api.Health(ctx); err == nil && h.Leading {
			return i, true
		}
	}
	return 0, false
}

// AwaitLeader waits until exactly one server is the leader and every running server has a known leader.
func (c *Cluster) AwaitLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		if c.agreesOnLeader(ctx) {
			return nil
		}
		for _, s := range c.servers {
			if s.process == nil {
				continue
			}
			select {
			case <-s.process.Exited():
				// The server's exit error is reported later by Stop.
				return fmt.Errorf("server %s exited before a leader was elected", s.name)
			default:
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("the servers did not agree on a leader (logs in %s): %w", c.dir, ctx.Err())
		}
	}
}

func (c *Cluster) agreesOnLeader(ctx context.Context) bool {
	leaders := 0
	for _, s := range c.servers {
		if s.process == nil {
			continue
		}
		h, err := s.api.Health(ctx)
		if err != nil || h.Leader == "" {
			return false
		}
		if h.Leading {
			leaders++
		}
	}
	return leaders == 1
}

// Kill sends SIGKILL to server i. The server's data is kept for Restart.
func (c *Cluster) Kill(i int) error {
	p := c.servers[i].process
	c.servers[i].process = nil
	return p.Kill()
}

// Restart restarts a killed server with its existing data. It does not wait until the server is ready.
func (c *Cluster) Restart(i int) error {
	if c.servers[i].process != nil {
		return fmt.Errorf("server %s is already running", c.servers[i].name)
	}
	return c.launch(i)
}

// Usage returns the resource usage of a running server.
func (c *Cluster) Usage(i int) (process.Usage, error) {
	if c.servers[i].process == nil {
		return process.Usage{}, fmt.Errorf("server %s is down", c.servers[i].name)
	}
	return process.ReadUsage(c.servers[i].process.PID())
}

// DiskUsage returns the sizes of the Raft log and snapshots on server i, in bytes.
func (c *Cluster) DiskUsage(i int) (log, snapshots int64, err error) {
	root := filepath.Join(c.dir, c.servers[i].name, "server")
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the snapshot was deleted during the walk
		}
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case strings.HasPrefix(d.Name(), "raft.db"):
			log += info.Size()
		case strings.Contains(path, "snapshots"):
			snapshots += info.Size()
		}
		return nil
	})
	if err != nil {
		return 0, 0, fmt.Errorf("failed to measure disk usage of %s: %w", c.servers[i].name, err)
	}
	return log, snapshots, nil
}

// Stop stops all servers and deletes the temporary directory. It may be called more than once.
func (c *Cluster) Stop() error {
	if c.stopping {
		return nil
	}
	c.stopping = true
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	var errs []error
	for _, server := range slices.Backward(c.servers) {
		if p := server.process; p != nil {
			errs = append(errs, p.Stop(ctx))
		}
	}
	if c.cfg.Dir == "" {
		errs = append(errs, os.RemoveAll(c.dir))
	}
	return errors.Join(errs...)
}
