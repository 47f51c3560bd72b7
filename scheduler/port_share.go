package scheduler

import "cube/api"

// plentyOfPorts is a threshold for the ports in use on a node. Up to it, every namespace may take maxCountedPorts more
// ports, so portShare doesn't have to find out who holds them.
const plentyOfPorts = dynamicPorts*4/5 - maxCountedPorts

// portShares counts the dynamic ports in use on the nodes that a batch has tried. The zero value is ready to use.
type portShares struct {
	nodes map[int]nodePorts
	own   map[portHolder]int // the planned ports, and also the held ones if the node is attributed
}

type nodePorts struct {
	held, planned int
	attributed    bool // attributePorts has counted the held ports by namespace
}

type portHolder struct {
	node      int
	namespace api.Root
}

func (p *portShares) portsOnNode(s State, node int) nodePorts {
	n, ok := p.nodes[node]
	if !ok {
		n.held = s.NumPortsHeld(node)
		set(&p.nodes, node, n)
	}
	return n
}

// inDynamicRange returns how many of p's ports count toward its namespace's share of the dynamic range.
func inDynamicRange(p api.Port) int {
	if p.Static == 0 {
		return 1
	}
	end := min(p.Static+max(p.Count, 1), api.MaxDynamicPort+1)
	start := max(p.Static, api.MinDynamicPort)
	return max(0, end-start)
}

// attributePorts counts the dynamic ports that each namespace holds on a node.
func (v *view) attributePorts(node int) nodePorts {
	n := nodePorts{planned: v.ports.nodes[node].planned, attributed: true}
	for row := range v.state.NodeRows(v.nodes[node].ID) {
		job := v.state.JobVersion(row.Job, uint64(row.Version))
		if row.Phase.Terminal() || job == nil || job.Task(row.Task) == nil {
			continue
		}
		holder := portHolder{node, job.RootNamespace()}
		for _, p := range job.Task(row.Task).Ports {
			n.held += inDynamicRange(p)
			set(&v.ports.own, holder, v.ports.own[holder]+inDynamicRange(p))
		}
	}
	v.ports.nodes[node] = n
	return n
}

// portShare returns how many more dynamic ports the job's namespace may take on a node. It may have four times as many
// as it leaves free. This is share.Hard with UnlessSingleTeam, which the scheduler can't import.
func (r *request) portShare(node int) int {
	if r.dynamic == 0 {
		return 0
	}
	v := r.view
	n := v.ports.portsOnNode(v.state, node)
	if n.held+n.planned <= plentyOfPorts && r.dynamic <= maxCountedPorts {
		return dynamicPorts
	}
	if !n.attributed {
		n = v.attributePorts(node)
	}
	namespace := r.job.RootNamespace()
	own, total := v.ports.own[portHolder{node, namespace}], n.held+n.planned
	if namespace == api.DefaultNamespace && own == total {
		return dynamicPorts
	}
	// This is the largest x for which own + x <= 4 * (dynamicPorts - total - x).
	return max(0, (4*(dynamicPorts-total)-own)/5)
}

// bindPorts is like view.bind, but also fails if the ports exceed the namespace's share.
func (r *request) bindPorts(node int) (bindings []api.PortBinding, ok bool) {
	if r.portShare(node) < r.dynamic {
		return nil, false
	}
	return r.view.bind(node, r.task.Ports)
}

// chargePorts counts an instance's dynamic ports toward the share of its namespace.
func (r *request) chargePorts(node int) {
	if r.dynamic == 0 {
		return
	}
	p := &r.view.ports
	n := p.portsOnNode(r.view.state, node)
	n.planned += r.dynamic
	p.nodes[node] = n
	holder := portHolder{node, r.job.RootNamespace()}
	set(&p.own, holder, p.own[holder]+r.dynamic)
}
