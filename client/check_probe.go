package client

import (
	"context"
	"io"
	"net"
	"strconv"
	"time"

	"cube/api"
	"cube/client/check"
	"cube/client/driver"
)

// maxProbes limits the number of concurrent probes on a node. It is high enough for hundreds of instances, even if all
// their checks time out, but keeps a node with thousands of instances from spending all its time probing.
const maxProbes = 64

// probeRequest describes a probe that is due.
type probeRequest struct {
	key     driver.Key
	version uint64 // job version that defines the check
	check   int    // index of the check in the task
}

// probe starts a probe for one of the allocation's checks. If too many probes are in flight, the probe is queued.
func (r *runner) probe(a *allocation, check int) {
	q := probeRequest{key: a.key(), version: a.Version, check: check}
	if r.probing == maxProbes {
		r.probeQueue = append(r.probeQueue, q)
		return
	}
	r.startProbe(a, q)
}

// startProbe runs a probe in its own goroutine and posts the result.
func (r *runner) startProbe(a *allocation, q probeRequest) {
	task := r.spec(a).task(a.Task)
	p := r.policy(a)
	if task == nil || p == nil || q.check >= len(p.Checks) {
		return
	}
	c := &p.Checks[q.check]
	diagnose := r.portDiagnosis(a, c)
	target := r.probeTarget(a, c)
	if task.Confidential() {
		target.Redact = r.inputs[a.ID].redactOutput
	}
	r.probing++
	r.ops.Go(func() {
		start := time.Now()
		failure := runProbe(p.DefaultChecks, diagnose, func() string {
			ctx, cancel := context.WithTimeout(r.calls, c.Timeout)
			defer cancel()
			return r.c.probe(ctx, c, target)
		})
		r.post(func() {
			r.probing--
			if a := r.allocs[q.key.Allocation]; a != nil {
				r.handleIfChanged(a, evProbed{Key: q.key, Version: q.version, Check: q.check, Began: start,
					Failure: failure})
			}
			r.startQueuedProbes()
		})
	})
}

// startQueuedProbes starts queued probes up to the concurrency limit. It drops probes for instances that are no longer
// running.
func (r *runner) startQueuedProbes() {
	for len(r.probeQueue) > 0 && r.probing < maxProbes {
		q := r.probeQueue[0]
		r.probeQueue = r.probeQueue[1:]
		if a := r.allocs[q.key.Allocation]; a != nil && a.Stage == stageRunning && a.key() == q.key &&
			a.Version == q.version {
			r.startProbe(a, q)
		}
	}
}

// probeTarget returns the target to probe for check c.
func (r *runner) probeTarget(a *allocation, c *api.Check) (t check.Target) {
	if d := r.drivers[a.Driver]; d != nil && c.Type == api.CheckExec {
		t.Exec = execIn(d.Driver, a.Instance)
	}
	for _, b := range a.Ports {
		if b.Label == c.Port {
			t.Address = net.JoinHostPort(r.c.cfg.Address, strconv.Itoa(b.Host))
		}
	}
	return t
}

// execIn returns a function that runs commands in the given instance.
func execIn(d driver.Driver, h driver.Handle) check.Exec {
	return func(ctx context.Context, command []string, out io.Writer) (int, error) {
		return d.Exec(ctx, h, &driver.ExecRequest{Command: command, Stdout: out, Stderr: out})
	}
}
