package ingress

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// ListServices implements api.Routing. The query prefix is matched against job names.
func (s *Service) ListServices(ctx context.Context, q api.Query) ([]*api.ServiceView, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.ServiceView]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableJobs}, fsm.WatchKey{Table: fsm.TableAllocations},
			fsm.WatchKey{Table: fsm.TableNodes}),
		Get: func(snapshot *fsm.Snapshot) (out []*api.ServiceView, _ error) {
			for j := range snapshot.Jobs() {
				if j.Stopped || !strings.HasPrefix(j.Name, q.Prefix) {
					continue
				}
				if api.PermissionsFrom(ctx).Sees(j.Name) {
					out = append(out, ServiceViews(snapshot, j)...)
				}
			}
			return out, nil
		},
	})
}

// JobServices implements api.Routing.
func (s *Service) JobServices(ctx context.Context, name string, q api.Query) ([]*api.ServiceView, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.ServiceView]{
		Keys: view.JobKeys(name, fsm.TableJobs, fsm.TableJobAllocations, fsm.TableDeployments),
		Get: func(snapshot *fsm.Snapshot) ([]*api.ServiceView, error) {
			j := snapshot.Job(name)
			if j == nil {
				return nil, view.JobNotFound(snapshot, name)
			}
			rows := map[string][]model.AllocationRow{}
			for row := range snapshot.JobAllRows(name) {
				if row.Live() {
					task := snapshot.ServedTask(&row)
					rows[task] = append(rows[task], row)
				}
			}
			out := ServiceViews(snapshot, j)
			for _, v := range out {
				v.Instances = serviceInstances(snapshot, v, rows[v.Task])
			}
			return out, nil
		},
	})
}

// ServiceViews describes a job's services, without their instances.
func ServiceViews(snapshot *fsm.Snapshot, j *api.Job) (out []*api.ServiceView) {
	var counts map[string]api.EndpointCounts
	main, _ := snapshot.ResolveService(api.JobDomain(j.Name))
	for _, t := range j.Tasks {
		name := api.ServiceName(j.Name, t.Name)
		target, ok := snapshot.ResolveService(name)
		if !ok {
			continue
		}
		if t.Name == main.Task {
			name = api.JobDomain(j.Name)
		}
		if counts == nil {
			counts = countEndpoints(snapshot, j.Name)
		}
		v := &api.ServiceView{Name: name + "." + api.Zone, Job: j.Name, Task: t.Name,
			Ports: snapshot.ServicePorts(j.Name, t.Name), Counts: counts[t.Name]}
		v.Address = snapshot.ServiceAddress(target)
		v.Problem = wording.ServiceProblem(v.Counts, failsOpen(v))
		out = append(out, v)
	}
	return out
}

// countEndpoints returns the counts for each of a job's tasks.
func countEndpoints(snapshot *fsm.Snapshot, job string) map[string]api.EndpointCounts {
	counts := map[string]api.EndpointCounts{}
	for row := range snapshot.JobAllRows(job) {
		task := snapshot.ServedTask(&row)
		c := counts[task]
		model.CountEndpoint(&c, &row)
		counts[task] = c
	}
	return counts
}

func failsOpen(v *api.ServiceView) bool {
	return slices.ContainsFunc(v.Ports, func(p api.ServicePort) bool { return !p.CloseUnhealthy })
}

// stateInUse returns the state of the endpoints that get the service's traffic.
func stateInUse(v *api.ServiceView) model.EndpointState {
	switch {
	case v.Counts.Healthy > 0:
		return model.EndpointHealthy
	case v.Counts.Disconnected > 0:
		return model.EndpointDisconnected
	case failsOpen(v):
		return model.EndpointUnhealthy
	}
	return model.EndpointHealthy
}

func serviceInstances(snapshot *fsm.Snapshot, v *api.ServiceView, rows []model.AllocationRow) []api.ServiceInstance {
	inUse := stateInUse(v)
	slices.SortStableFunc(rows, func(a, b model.AllocationRow) int { return cmp.Compare(a.Slot, b.Slot) })
	out := make([]api.ServiceInstance, len(rows))
	for i, a := range view.Allocations(snapshot, slices.Values(rows)) {
		state, listed := rows[i].EndpointState()
		out[i] = api.ServiceInstance{Allocation: a, InUse: listed && state == inUse,
			Canary: snapshot.IsCanary(&rows[i])}
		if rows[i].ServesEarly() && v.Counts.Healthy+v.Counts.Disconnected == 0 {
			out[i].InUse = true
		}
		if rows[i].Standby() {
			out[i].Reason = wording.Standby
		} else if !listed || state != model.EndpointHealthy {
			out[i].Reason = wording.NotHealthy(a)
		}
	}
	return out
}
