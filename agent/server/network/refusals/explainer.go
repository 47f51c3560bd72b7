package refusals

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// maxSearches is how often one request may look through all jobs or nodes for a suggestion. Further refusals get
// general advice.
const maxSearches = maxPerJob

// Explainer explains refusals for one request. It never names a job that the request's caller may not see.
type Explainer struct {
	store    *store
	snapshot *fsm.Snapshot
	reader   *api.Permissions
	now      time.Time
	searches int
	cutOff   map[string]*api.RefusalView // see cutOffJobs
}

// Explainer returns an Explainer for the caller in ctx. It finds nothing unless this server is the leader.
func (s *Service) Explainer(ctx context.Context, snapshot *fsm.Snapshot) *Explainer {
	x := &Explainer{store: &store{}, snapshot: snapshot, reader: api.PermissionsFrom(ctx), now: s.replica.Time()}
	if l, err := s.replica.CurrentLeadership(); err == nil {
		x.store = s.store.Get(l)
		x.cutOff = s.cutOffJobs(snapshot, func(n *api.Node) bool {
			return s.dispatcher.Directory(l).Contact(n.ID, time.Now()).Connected
		})
	}
	return x
}

// AddProblems implements status.Reporter. A refusal is only a problem of the job that called.
func (s *Service) AddProblems(ctx context.Context, list []api.Problem) []api.Problem {
	x := s.Explainer(ctx, s.replica.Snapshot())
	for _, job := range slices.Sorted(slices.Values(x.store.callers())) {
		v := x.Worst(job)
		if v == nil {
			continue
		}
		for i, p := range list { // It may be why the task fails.
			if p.Job == job && p.Task == v.Task && p.Severity == api.SeverityError {
				list[i] = *wording.RefusalProblem(job, *v, &p)
			}
		}
		list = append(list, *wording.RefusalProblem(job, *v, nil))
	}
	return list
}

// All returns the job's calls that were refused, and then those that it refused. A run shares its parent's calls.
func (x *Explainer) All(job *api.Job) (views []api.RefusalView) {
	if v := x.cutOff[job.Name]; v != nil {
		views = append(views, *v)
	}
	for _, key := range []listKey{{job: cmp.Or(job.Parent, job.Name)}, {job: job.Name, incoming: true}} {
		for _, e := range x.store.list(key, x.now) {
			if v := x.explain(e, key.incoming); v != nil {
				views = append(views, *v)
			}
		}
	}
	return views
}

// Worst returns the job's call that was refused most often, or nil if there is none.
func (x *Explainer) Worst(job string) *api.RefusalView {
	if !x.reader.Sees(job) {
		return nil
	}
	if v := x.cutOff[job]; v != nil {
		return v
	}
	for _, e := range x.store.list(listKey{job: job}, x.now) {
		if v := x.explain(e, false); v != nil {
			return v
		}
	}
	return nil
}

// Problem adds the result of Worst to the job's problem. The argument and the result may be nil.
func (x *Explainer) Problem(job string, other *api.Problem) *api.Problem {
	if v := x.Worst(job); v != nil {
		return wording.RefusalProblem(job, *v, other)
	}
	return other
}

// explain returns nil if the refusal no longer applies.
func (x *Explainer) explain(e entry, incoming bool) *api.RefusalView {
	if x.callerIsGone(e) || x.worksNow(e) {
		return nil
	}
	r := &wording.Refusal{RefusedTarget: e.target, Caller: e.caller, Count: e.count}
	r.Job, r.Task, r.Declared = x.intendedTarget(e)
	ownHost := x.namesakeHost(e.caller.Job, r.Job, r.Task)
	v := &api.RefusalView{Kind: r.Kind, Task: e.caller.Task, Incoming: incoming, Count: e.count, At: e.at}
	if r.Task == nil {
		if r.Kind == api.RefusedPort || r.Kind == api.RefusedNeighbor {
			return nil // The target is gone.
		}
	} else if x.reader.Sees(r.Job.Name) {
		r.Host = x.hostName(e.caller.Job, r.Job, r.Task)
		if incoming {
			v.Task = r.Task.Name
		}
	} else {
		r = &wording.Refusal{RefusedTarget: e.target, Caller: e.caller, Count: e.count, Hidden: true}
	}
	if !x.reader.Sees(e.caller.Job) {
		r.Caller = api.SlotName{}
	} else if !r.Hidden || r.Kind == api.RefusedPort { // An address must not reveal the name of its hidden owner.
		r.OwnHost = ownHost
	}
	v.Summary = r.Summary()
	v.Fix = r.Fix()
	return v
}

// callerIsGone reports whether the caller was stopped, or replaced by a newer version. An automatic rollback
// doesn't count, because the refusal may explain it.
func (x *Explainer) callerIsGone(e entry) bool {
	job := x.snapshot.Job(e.caller.Job)
	if job == nil || job.Stopped {
		return true
	}
	row, ok := x.snapshot.Row(e.allocation)
	if ok && row.Wanted() {
		return false
	}
	return job.Version > e.version && !reason.Has(job.Origin, reason.RolledBack)
}

// worksNow reports whether another attempt would succeed.
func (x *Explainer) worksNow(e entry) bool {
	switch e.target.Kind {
	case api.RefusedPort:
		job, task := taskOf(x.snapshot, e.target.Name)
		port := servicePort(task, e.target)
		return port != nil && port.Allow.Allows(cmp.Or(job.Parent, job.Name), e.caller)
	case api.UnresolvedWord, api.UnresolvedName:
		_, ok := x.resolve(namesTried(e)...)
		return ok
	}
	return false
}

// intendedTarget returns what the caller probably wanted to reach, as far as that is known.
func (x *Explainer) intendedTarget(e entry) (job *api.Job, task *api.Task, port *api.Port) {
	t := e.target
	switch t.Kind {
	case api.RefusedPort:
		job, task = taskOf(x.snapshot, t.Name)
		port = servicePort(task, t)
	case api.RefusedNeighbor:
		job, task = taskOf(x.snapshot, t.Name)
		port = findPort(task, func(p api.Port) bool {
			return p.UDP() == t.UDP && cmp.Or(p.To, p.Static) == int(t.Port)
		})
	case api.RefusedAddress:
		x.searches++
		if x.searches <= maxSearches {
			return x.hostPortOwner(t)
		}
	case api.UnresolvedWord, api.UnresolvedName:
		x.searches++
		if x.searches <= maxSearches {
			job, task = x.nearest(e)
		}
	}
	return job, task, port
}

func (x *Explainer) hostPortOwner(t model.RefusedTarget) (*api.Job, *api.Task, *api.Port) {
	address, _ := netip.ParseAddr(t.Name)
	alias := api.IsLoopbackAlias(t.Name)
	for n := range x.snapshot.Nodes() {
		hasAddress := n.Address == t.Name || n.Network.Address == address
		hasAlias := alias && n.LoopbackAlias() == t.Name
		if !hasAddress && !hasAlias {
			continue
		}
		for row := range x.snapshot.NodeRows(n.ID) {
			for _, b := range x.snapshot.Ports(row.ID) {
				if b.Host != int(t.Port) {
					continue
				}
				job, task := taskOf(x.snapshot, api.ServiceName(row.Job, row.Task))
				port := findPort(task, func(p api.Port) bool { return p.Label == b.Label && p.UDP() == t.UDP })
				if port != nil {
					return job, task, port
				}
			}
		}
	}
	return nil, nil, nil
}

// taskOf returns the task that a service name spells out, even if the name doesn't resolve. The task may be nil.
func taskOf(snapshot *fsm.Snapshot, name string) (*api.Job, *api.Task) {
	target, ok := snapshot.ResolveService(name)
	if !ok {
		target, _ = fsm.ParseServiceName(name)
	}
	job := snapshot.Job(target.Job)
	if job == nil {
		return nil, nil
	}
	return job, job.Task(cmp.Or(target.Task, api.ShortName(job.Name)))
}

func servicePort(task *api.Task, t model.RefusedTarget) *api.Port {
	return findPort(task, func(p api.Port) bool { return p.UDP() == t.UDP && p.ServicePort() == int(t.Port) })
}

func findPort(task *api.Task, matches func(api.Port) bool) *api.Port {
	if task != nil {
		if i := slices.IndexFunc(task.Ports, matches); i >= 0 {
			return &task.Ports[i]
		}
	}
	return nil
}
