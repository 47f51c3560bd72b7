// Package fleet simulates thousands of nodes in a single process. Each node is a real client with its own session, but
// uses the fake driver and keeps its state in memory.
//
// Unlike real nodes, simulated nodes do not gossip, so servers can only detect failures through lost sessions. They
// also share decoded job versions (see jobCache).
package fleet

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"

	"cube/internal/tools/bench/process"
)

// Command is the subcommand that Start passes when it re-executes the current binary. Its handler must call Serve.
const Command = "fleet"

// Fleet is a handle to a fleet process. All methods except Kill are safe for concurrent use.
type Fleet struct {
	process *process.Process
	mu      sync.Mutex // serializes requests
	in      io.WriteCloser
	out     *bufio.Reader
}

// Start re-executes the current binary as a fleet process, with Command as its argument. It does not wait for the nodes
// to connect. The caller must call Kill.
func Start(cfg Config, logPath string) (*Fleet, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("failed to locate the current executable: %w", err)
	}
	f := &Fleet{}
	var out io.ReadCloser
	f.process, err = process.Start(self, []string{Command}, logPath, func(c *exec.Cmd) {
		// StdoutPipe requires Stdout to be nil. The pipe methods also fail if the process has already started. The
		// process has not started yet, so their errors can be ignored.
		c.Stdout = nil
		f.in, _ = c.StdinPipe()
		out, _ = c.StdoutPipe()
	})
	if err != nil {
		return nil, err
	}
	f.out = bufio.NewReader(out)
	b, err := json.Marshal(cfg)
	if err == nil {
		_, err = f.in.Write(append(b, '\n'))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("failed to send the configuration to the fleet: %w", err), f.Kill())
	}
	return f, nil
}

// Exited returns a channel that is closed when the process exits. Err then returns the reason.
func (f *Fleet) Exited() <-chan struct{} { return f.process.Exited() }

// Err returns the reason the process exited.
func (f *Fleet) Err() error { return f.process.Died() }

// Usage returns the resource usage of the process.
func (f *Fleet) Usage() (process.Usage, error) {
	usage, err := process.ReadUsage(f.process.PID())
	if err != nil {
		err = cmp.Or(f.process.Died(), err)
	}
	return usage, err
}

// Stats forces a garbage collection and returns the fleet's statistics. With a million instances, this takes several
// seconds of CPU time.
func (f *Fleet) Stats() (Stats, error) {
	var s Stats
	err := f.call(cmdStats, &s)
	return s, err
}

// LiveHeap returns the live heap size in bytes as of the last garbage collection.
func (f *Fleet) LiveHeap() (uint64, error) {
	var bytes uint64
	err := f.call(cmdLiveHeap, &bytes)
	return bytes, err
}

// PeerVersions returns the versions of the tunnel's peer list that the nodes have. It includes "" if one has none.
func (f *Fleet) PeerVersions() (map[string]bool, error) {
	var versions map[string]bool
	err := f.call(cmdPeers, &versions)
	return versions, err
}

// StartProfile starts a CPU profile.
func (f *Fleet) StartProfile(path string) error { return f.call(cmdStartProfile+path, &struct{}{}) }

// StopProfile stops the CPU profile and writes a heap profile.
func (f *Fleet) StopProfile(path string) error { return f.call(cmdStopProfile+path, &struct{}{}) }

func (f *Fleet) call(request string, resp any) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, err := io.WriteString(f.in, request+"\n")
	var line []byte
	if err == nil {
		line, err = f.out.ReadBytes('\n')
	}
	if err == nil {
		err = json.Unmarshal(line, resp)
	}
	if err != nil {
		return fmt.Errorf("failed to send %q to the fleet: %w", request, cmp.Or(f.process.Died(), err))
	}
	return nil
}

// Kill kills the fleet process, taking down all its nodes at once, and waits for it to exit.
func (f *Fleet) Kill() error { return f.process.Kill() }
