package client

import (
	"context"
	"slices"

	"cube/api"
	"cube/client/core/fingerprint"
	"cube/client/core/instance"
	"cube/client/core/link"
	"cube/client/operations/logs/logship"
	"cube/client/operations/logs/logstore"
	"cube/client/operations/metering"
)

// This file has what the agent asks of its client. For the servers' calls, see worker.go.

// Started returns a channel that is closed once Run has completed all startup steps that can fail.
func (c *Client) Started() <-chan struct{} { return c.started }

// NodeID returns the node's ID as 32 hexadecimal digits. The ID is stable across agent restarts.
func (c *Client) NodeID() string { return c.id }

// Incarnation returns a number that changes each time the agent starts.
func (c *Client) Incarnation() uint64 { return c.incarnation }

// Current returns the current session, or false if the client is not connected to a server. Callers may use the session
// for their own requests.
func (c *Client) Current() (link.Conn, bool) { return c.link.Current() }

// CurrentChanged returns a channel that is closed when the current session changes; see Client.Current.
func (c *Client) CurrentChanged() <-chan struct{} { return c.link.CurrentChanged() }

// LeavesSlowServer reports whether the node should stop waiting for a server; see link.Link.LeavesSlowServer.
func (c *Client) LeavesSlowServer(addr string) bool { return c.link.LeavesSlowServer(addr) }

// HasContainers reports whether the client may have left containers running, sandboxes, or programs with ports.
// Call it only after Run has returned.
func (c *Client) HasContainers() bool {
	return !c.loop.Listed(api.DefaultDriver) || slices.ContainsFunc(c.loop.Remaining(), func(a instance.State) bool {
		return a.Driver == api.DefaultDriver || len(a.Ports) > 0 || api.TraitsOf(a.Driver).Sandboxed
	})
}

// FingerprintSoon makes the client check the node's description, and register it if it has changed. It doesn't block.
func (c *Client) FingerprintSoon() { c.node.RefreshSoon() }

// HasInstances is like HasContainers, but for all drivers that are installed.
func (c *Client) HasInstances() bool {
	if len(c.loop.Remaining()) > 0 {
		return true
	}
	node := c.node.Describe()
	if node == nil {
		return true
	}
	return node.Drivers[api.DefaultDriver].Detected && c.HasContainers()
}

// InstanceMetrics measures all instances that have not ended; see metering.Service.InstanceMetrics.
func (c *Client) InstanceMetrics(ctx context.Context) ([]metering.InstanceMetrics, error) {
	return c.metering.InstanceMetrics(ctx)
}

// Waiting returns the instances that can't start until the node has reached a server, each with its reason.
func (c *Client) Waiting(ctx context.Context) []string {
	return c.runner.Waiting(ctx)
}

// StopForShutdown stops all instances as their tasks say, because the machine is going down. They start again with the
// next agent. Call it while Run is running.
func (c *Client) StopForShutdown(ctx context.Context) error {
	c.shuttingDown.Store(true)
	c.node.Update()
	c.link.RegisterIfChanged(c.node.Describe())
	return c.shutdown.Run(ctx, c.runner)
}

// SetNodeSettings replaces the node's settings. In the background, the client then detects its devices and volumes, and
// registers again if anything has changed. Running instances are not stopped, but they are checked against the new
// access lists the next time they start. SetNodeSettings is safe for concurrent use. The caller must not modify s
// afterward.
func (c *Client) SetNodeSettings(s fingerprint.Settings) { c.node.SetSettings(s) }

// SetLogShipping changes the receiver of instance logs; see logs.Shipping.SetTarget. It may be called before or after
// Run.
func (c *Client) SetLogShipping(target *logship.Target) { c.shipping.SetTarget(target) }

// SetLogLimits changes Config.LogLimits. It is safe for concurrent use.
func (c *Client) SetLogLimits(l logstore.Limits) { c.logHistory.SetLimits(l) }
