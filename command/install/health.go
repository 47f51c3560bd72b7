package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
	"cube/internal/lib/signal"
)

const (
	// healthPatience allows for a small machine that is busy, and for a server with much to catch up on.
	healthPatience = 5 * time.Minute
	healthInterval = 500 * time.Millisecond
)

const ifRemoved = "If it was removed, as by 'cube node recover', press Ctrl-C, run 'cube uninstall -force' there, and then this command again"

// final marks a failure that won't pass.
type final struct{ error }

// await repeats a check until it passes. If it takes long, the user learns why.
func (m *Machine) await(ctx context.Context, check func() error) error {
	began, told := time.Now(), false
	for {
		err := check()
		if f, ok := errors.AsType[final](err); ok {
			return f.error
		}
		if err == nil {
			return nil
		}
		if time.Since(began) > healthPatience {
			return fmt.Errorf("it isn't healthy after %s: %w. For details, run 'journalctl -u cube' there", brief.Duration(healthPatience), err)
		}
		if time.Since(began) > 30*time.Second && !told {
			told = true
			m.say("still waiting: %v", err)
		}
		if !signal.Pause(ctx, healthInterval) {
			return context.Cause(ctx)
		}
	}
}

// agentError explains a failure of the script's start or stays_up. It returns nil for nil.
func agentError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("its agent has failed: %w. For details, run 'journalctl -u cube' there", err)
}

func (m *Machine) checkAgent(ctx context.Context) error {
	if _, err := m.session.call(ctx, "stays_up", nil); err != nil {
		return final{agentError(err)}
	}
	return nil
}

// startWith starts the agent in its new role, and returns once it has been admitted.
func (m *Machine) startWith(ctx context.Context, join, invitation string) error {
	file, text := m.config(join, invitation)
	if _, err := m.session.call(ctx, "start "+file, []byte(text)); err != nil {
		return agentError(err)
	}
	return m.await(ctx, func() error {
		if err := m.checkAgent(ctx); err != nil {
			return err
		}
		if err := m.readFacts(ctx); err != nil {
			return final{err}
		}
		if (m.Client && m.NodeID == "") || (m.willServe() && m.ServerID == "") {
			return errors.New("it has not been admitted")
		}
		return nil
	})
}

// noteRestart must be called before the machine's agent is restarted, so that awaitHealth waits for the new one.
func (in *Installer) noteRestart(ctx context.Context, m *Machine) (err error) {
	m.restarted = true
	if m.NodeID == "" {
		return nil
	}
	m.earlierNode, err = cli.Retry(ctx, in.Session, cli.ServersAway, func() (*api.NodeView, error) {
		node, _, err := in.cluster.Node(ctx, m.NodeID, api.Query{})
		return node, err
	})
	if api.CodeOf(err) == api.CodeNotFound {
		return nil
	}
	return err
}

// awaitHealth waits until the cluster finds the machine's server and node healthy.
func (in *Installer) awaitHealth(ctx context.Context, m *Machine) error {
	return m.await(ctx, func() error {
		if m.restarted {
			if err := m.checkAgent(ctx); err != nil {
				return err
			}
		}
		if err := in.checkServer(ctx, m); err != nil {
			return err
		}
		return in.checkNode(ctx, m)
	})
}

func (in *Installer) checkServer(ctx context.Context, m *Machine) error {
	if m.ServerID == "" {
		return nil
	}
	status, _, err := in.cluster.ClusterStatus(ctx, api.Query{})
	if err != nil {
		return err
	}
	i := slices.IndexFunc(status.Servers, func(s api.ServerStatus) bool { return s.ID == m.ServerID })
	switch {
	case i < 0:
		return errors.New("the cluster doesn't know its server. " + ifRemoved)
	case !status.Servers[i].Healthy:
		return errors.New("its server is unhealthy: " + cmp.Or(status.Servers[i].Trouble, "it knows no leader"))
	case !status.Servers[i].Voter && status.Voters < wantedServers && len(status.Servers) >= wantedServers:
		return errors.New("its server doesn't vote yet")
	}
	return nil
}

func (in *Installer) checkNode(ctx context.Context, m *Machine) error {
	if !m.Client {
		return nil
	}
	n, _, err := in.cluster.Node(ctx, m.NodeID, api.Query{})
	if api.CodeOf(err) == api.CodeNotFound {
		return errors.New("the cluster doesn't know its node. " + ifRemoved)
	}
	if err != nil {
		return err
	}
	stillOld := m.earlierNode != nil && m.earlierNode.Incarnation == n.Incarnation
	docker := n.Drivers[api.DefaultDriver]
	switch {
	case stillOld || !n.Connected || n.Status != api.NodeReady:
		return errors.New("its node is not ready")
	case !docker.Healthy:
		return errors.New("its node can't use Docker: " + docker.Reason)
	}
	return nil
}
