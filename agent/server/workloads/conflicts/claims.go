package conflicts

import (
	"context"
	"fmt"
	"slices"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

// claims is what a job needs of the things that a whole machine shares.
type claims struct {
	job      *api.Job
	ports    []claim[api.Port]
	networks []claim[api.JobNetwork]
	names    []claim[string]
}

// claim is something that a task needs.
type claim[T any] struct {
	task  *api.Task
	path  []string // where the task file says so; see api.FieldError
	value T
}

func (c claim[T]) errorf(format string, args ...any) *api.FieldError {
	return &api.FieldError{Path: c.path, Err: fmt.Errorf(format, args...)}
}

func portClaim(t *api.Task, p api.Port) claim[api.Port] {
	return claim[api.Port]{t, []string{fmt.Sprintf("task %q", t.Name), fmt.Sprintf("port %q", p.Label), ""}, p}
}

// networkClaim points at the job's network block, which has the settings.
func networkClaim(t *api.Task, n api.JobNetwork) claim[api.JobNetwork] {
	return claim[api.JobNetwork]{t, []string{fmt.Sprintf("network %q", n.Name), ""}, n}
}

func nameClaim(t *api.Task) claim[string] {
	return claim[string]{t, []string{fmt.Sprintf("task %q", t.Name), "config", "container_name"}, t.ContainerName()}
}

// newClaims leaves out the ports and networks that the job already has, so that most runs ask no node. It keeps the
// container names, because a job runs without them. current may be nil.
func newClaims(current, j *api.Job) claims {
	c := allClaims(j)
	if current == nil || current.Stopped {
		return c
	}
	before := allClaims(current)
	c.ports = slices.DeleteFunc(c.ports, func(p claim[api.Port]) bool {
		return slices.ContainsFunc(before.ports, func(old claim[api.Port]) bool { return samePort(old.value, p.value) })
	})
	c.networks = slices.DeleteFunc(c.networks, func(n claim[api.JobNetwork]) bool { return before.joins(n.value) })
	return c
}

func allClaims(j *api.Job) claims {
	c := claims{job: j}
	for _, t := range j.Tasks {
		if t.Count == 0 {
			continue
		}
		if t.ContainerName() != "" && j.CheckContainerName(t) == nil {
			c.names = append(c.names, nameClaim(t))
		}
		if !j.IsCompose() || !j.Together { // A task file may wait for a port, or for a node that has yet to join.
			continue
		}
		for _, p := range t.Ports {
			if p.Static != 0 && p.Published() {
				c.ports = append(c.ports, portClaim(t, p))
			}
		}
		for _, n := range t.Networks {
			canConflict := n.External != "" || len(n.Subnets) > 0
			if canConflict && !c.joins(n) {
				c.networks = append(c.networks, networkClaim(t, n))
			}
		}
	}
	return c
}

func samePort(a, b api.Port) bool {
	return a.Static == b.Static && a.Count == b.Count && a.Protocol == b.Protocol && a.Address == b.Address
}

func (c claims) joins(n api.JobNetwork) bool {
	return slices.ContainsFunc(c.networks, func(other claim[api.JobNetwork]) bool {
		return other.value.External == n.External && slices.Equal(other.value.Subnets, n.Subnets)
	})
}

func (c claims) empty() bool { return len(c.ports)+len(c.networks)+len(c.names) == 0 }

// checkState looks for the obstacles that the servers know. If there is none, it returns what to ask the node.
func (c claims) checkState(ctx context.Context, snapshot *fsm.Snapshot, n *api.Node, submitted []*api.Job,
) (rest claims, obstacle *api.FieldError) {
	rest = c
	rest.ports = nil
	for _, p := range c.ports {
		if port := n.AgentPortIn(p.value); port != 0 {
			return rest, p.errorf("Cube itself uses port %d on %s. %s", port, n.Name, choosePort)
		}
		wanted := api.PortBinding{Host: p.value.Static, Count: p.value.Count}
		// On the host's network, the program chooses the address, and may not open the port at all.
		ask := api.NetworkModeOf(p.task.Config) != api.ModeHost
		for row := range snapshot.NodeRows(n.ID) {
			bindings := snapshot.Ports(row.ID)
			i := slices.IndexFunc(bindings, wanted.Overlaps)
			if i < 0 {
				continue
			}
			if row.Wanted() && !slices.ContainsFunc(submitted, func(j *api.Job) bool { return j.Name == row.Job }) {
				holder := jobHolder(ctx, row.Job)
				return rest, portTaken(p, n, fmt.Sprint(max(wanted.Host, bindings[i].Host)), holder)
			}
			ask = false // The node would find the instance, which is about to release the port.
		}
		if ask {
			rest.ports = append(rest.ports, p)
		}
	}
	return rest, nil
}

func (c claims) query() model.ConflictQuery {
	return model.ConflictQuery{Job: c.job.Name, Driver: c.job.Tasks[0].Driver, Ports: values(c.ports),
		Networks: values(c.networks), ContainerNames: values(c.names)}
}

func values[T any](claims []claim[T]) (list []T) {
	for _, c := range claims {
		list = append(list, c.value)
	}
	return list
}
