package routing

import (
	"net/netip"

	"cube/api"
	"cube/internal/model"
)

// service holds all endpoints of one task, including the starting instances that are only reachable by their slot
// names.
type service struct {
	job       *job
	task      string
	endpoints []endpoint         // in no particular order
	versions  map[uint64]int     // number of endpoints by job version
	canary    uint64             // see fsm.Snapshot.CanaryVersion
	layout    *portLayout        // nil if it needs to be recomputed
	views     map[*view]struct{} // the valid views of this service
	outdated  map[*view]struct{} // the invalid ones, until they lose a healthy endpoint
}

type endpoint struct {
	instance
	ports []api.PortBinding // fixed for the lifetime of the allocation
}

type instance struct {
	id          api.ID
	version     uint64
	slot        uint32
	state       model.EndpointState
	early       bool // see model.RoutingEarly
	unprotected bool // see model.Endpoint
	location
	address netip.Addr
	alias   netip.Addr
}

// location holds the hashes of a node's ID and datacenter, which are faster to compare than the strings.
type location struct{ node, datacenter uint64 }

func locationOf(n *api.Node) location {
	return location{mixString(0, n.ID), mixString(0, n.Datacenter)}
}

func (l location) distance(to location) model.Distance {
	switch {
	case l.node == to.node:
		return model.SameNode
	case l.datacenter == to.datacenter:
		return model.SameDatacenter
	}
	return model.OtherDatacenter
}

// serviceOf returns the service for a task of a loaded job, creating it if necessary.
func (c *Cache) serviceOf(j *job, task string) *service {
	s := j.services[task]
	if s == nil {
		s = &service{job: j, task: task, versions: map[uint64]int{}, views: map[*view]struct{}{},
			outdated: map[*view]struct{}{}, canary: c.snapshot.CanaryVersion(j.name, task)}
		j.services[task] = s
	}
	return s
}

// patch adds, replaces or removes an allocation's endpoint. The row is empty if the allocation was deleted.
func (c *Cache) patch(id api.ID, row *model.AllocationRow) {
	if j := c.jobs[row.Job]; row.LastResort && j != nil && j.lost != nil {
		j.lost[id] = struct{}{}
	}
	next, listed := c.instanceOf(row)
	if at, ok := c.listed[id]; ok {
		if at.service.endpoints[at.index].instance == next {
			return
		}
		c.remove(at)
	}
	if listed {
		s := c.serviceOf(c.jobs[row.Job], c.snapshot.ServedTask(row))
		c.listed[id] = position{s, len(s.endpoints)}
		s.endpoints = append(s.endpoints, endpoint{next, c.snapshot.Ports(id)})
		s.changed(&next, 1)
	}
}

func (c *Cache) isContainer(row *model.AllocationRow) bool {
	job := c.snapshot.JobVersion(row.Job, row.Version)
	if job == nil {
		return false
	}
	task := job.Task(row.Task)
	return task != nil && task.Driver == "docker"
}

func (c *Cache) instanceOf(row *model.AllocationRow) (_ instance, listed bool) {
	state, listed := row.EndpointState()
	running := row.Wanted() && row.Phase == api.PhaseRunning
	if !listed && running {
		state, listed = model.EndpointUnready, true
	}
	if row.LastResort && c.snapshot.IsLastResort(row.ID) {
		state, listed = lostState(c.snapshot.JobVersion(row.Job, row.Version), row.Task), true
	}
	if !listed {
		return instance{}, false
	}
	if j := c.jobs[row.Job]; j == nil || j.services == nil {
		return instance{}, false
	}
	node := c.snapshot.Node(row.Node)
	address, err := netip.ParseAddr(node.PortAddress())
	if err != nil {
		return instance{}, false
	}
	e := instance{id: row.ID, version: row.Version, slot: row.Slot, state: state, location: locationOf(node),
		address: address.WithZone(""), early: row.ServesEarly()}
	if node.Network.Address.IsValid() { // A node with a tunnel starts no instance without its firewall rules.
		return e, true
	}
	switch {
	case address.IsLoopback():
		if c.isContainer(row) {
			e.alias, _ = netip.ParseAddr(node.LoopbackAlias())
		}
	case node.Attributes[api.AttributeUnprotected] != "":
		e.unprotected = true
	case node.Attributes[api.AttributeTunnel] == string(api.TunnelRemoteEngine):
		e.unprotected = c.isContainer(row)
	}
	return e, true
}

func lostState(j *api.Job, task string) model.EndpointState {
	if t := j.Task(task); len(j.BoundVolumes(t))+len(t.LockedDirectories()) > 0 {
		return model.EndpointLostWriter
	}
	return model.EndpointLost
}

func (c *Cache) remove(at position) {
	s := at.service
	old, last := s.endpoints[at.index], len(s.endpoints)-1
	s.endpoints[at.index] = s.endpoints[last]
	c.listed[s.endpoints[last].id] = at
	delete(c.listed, old.id)
	s.endpoints = s.endpoints[:last]
	s.changed(&old.instance, -1)
}

// changed invalidates the views that are affected by adding (delta 1) or removing (delta -1) an endpoint.
func (s *service) changed(e *instance, delta int) {
	before := len(s.versions)
	s.versions[e.version] += delta
	if s.versions[e.version] == 0 {
		delete(s.versions, e.version)
	}
	portsMayDiffer := len(s.versions) != before
	if portsMayDiffer {
		s.layout = nil
	}
	for v := range s.views {
		if portsMayDiffer || v.subset.contains(e) {
			v.invalidate()
		}
	}
	if delta > 0 {
		return
	}
	if e.state != model.EndpointHealthy && !e.state.Lost() {
		return
	}
	for v := range s.outdated {
		if v.subset.contains(e) {
			v.follower.noteLostEndpoint()
			v.detach()
		}
	}
}
