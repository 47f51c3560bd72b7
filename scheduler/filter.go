package scheduler

import (
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
)

// filter is a condition that a node must meet to run an instance. It can also explain why a node was rejected.
type filter struct {
	api.Filter
	wanted api.Reason
	// applies reports whether the filter is relevant to the given node. If it is nil, the filter applies to all nodes.
	applies func(node int) bool
	passes  func(node int) bool
	seen    func(node int) api.Reason        // the node's actual value
	amount  func(node int) (ask, free int64) // requested and available amounts; nil for non-numeric filters
}

// addFixed adds a filter whose result does not change within a batch. key identifies the condition across all jobs.
func (r *request) addFixed(key string, f filter, test func(*api.Node) bool, seen func(*api.Node) api.Reason) bitmap {
	return r.addFixedSet(key, f, r.view.set(key, test), seen)
}

func (r *request) addFixedSet(key string, f filter, set bitmap, seen func(*api.Node) api.Reason) bitmap {
	r.feasible.intersect(set)
	r.shape = append(append(r.shape, key...), '\n')
	f.passes = set.has
	f.seen = func(node int) api.Reason { return seen(r.view.nodes[node]) }
	r.fixed = append(r.fixed, f)
	return set
}

func (r *request) requireReady() {
	r.addFixed("ready", filter{Filter: api.Filter{Kind: api.FilterReady}}, (*api.Node).Ready,
		func(n *api.Node) api.Reason {
			switch {
			case n.Status == api.NodeReady && n.Drain.Active():
				return reason.NodeDraining.New("", "")
			case n.Status == api.NodeReady:
				return reason.NodeIneligible.New("", "")
			}
			return reason.NodeStatus.New(string(n.Status))
		})
}

func (r *request) requireDatacenter() {
	if len(r.job.Datacenters) == 0 {
		return
	}
	f := filter{Filter: api.Filter{Kind: api.FilterDatacenter}, wanted: value(strings.Join(r.job.Datacenters, ", "))}
	// The closure is cached beyond this batch. Capture only the slice, so that the job can be garbage collected.
	datacenters := r.job.Datacenters
	r.allowed.intersect(r.addFixed(fmt.Sprintf("datacenter %q", datacenters), f,
		func(n *api.Node) bool { return slices.Contains(datacenters, n.Datacenter) },
		func(n *api.Node) api.Reason { return value(n.Datacenter) }))
}

func (r *request) requireDriver() {
	need := api.DriverNeedOf(r.job.Namespace(), r.task)
	key, lacks := "driver "+need.Driver+" "+need.Namespace+" "+need.Value, need.Lacks
	// A console may start on a full disk, because it may be the only way to delete the task's files.
	if r.job.IsConsole() && hasFilesOnNode(r.task) {
		key += " on a full disk"
		lacks = func(n *api.Node) api.Reason { return need.Lacks(withoutFullDisk(n, need.Driver)) }
	}
	r.addFixed(key, filter{Filter: api.Filter{Kind: api.FilterDriver, Name: need.Driver}},
		func(n *api.Node) bool { return lacks(n) == "" }, lacks)
}

// hasFilesOnNode reports whether the task has volumes or writes to host paths.
func hasFilesOnNode(t *api.Task) bool { return len(t.Volumes) > 0 || len(t.WrittenHostPaths()) > 0 }

// withoutFullDisk returns the node as it would be for one of its drivers if no disk were full.
func withoutFullDisk(n *api.Node, driver string) *api.Node {
	d := n.Drivers[driver]
	if d.Fault != api.FaultFull {
		return n
	}
	changed := *n
	changed.Drivers = map[string]api.DriverInfo{driver: {Detected: true, Healthy: true, Attributes: d.Attributes}}
	return &changed
}

// requireImages filters out nodes on which any of the task's images is restricted to other namespaces.
func (r *request) requireImages() {
	if r.view.set("registries", func(n *api.Node) bool { return len(n.Access.Registries) > 0 }).empty() {
		return
	}
	namespace, images := r.job.Namespace(), []string{r.task.Image}
	for i := range r.task.Parts {
		images = append(images, r.task.Parts[i].ImageIn(r.task))
	}
	noHost := r.job.NoHost
	for _, image := range images {
		if repository := api.ImageRepository(image); repository != "" {
			name := brief.Text(api.ShortImage(image), maxFilterName)
			r.addFixed(fmt.Sprintf("image %s %t %s", namespace, noHost, repository),
				filter{Filter: api.Filter{Kind: api.FilterImage, Name: name}},
				func(n *api.Node) bool { return n.Access.AllowsImage(namespace, noHost, image) },
				func(*api.Node) api.Reason { return reason.NamespaceDenied.New(namespace) })
		}
	}
}

// requireAllow keeps a task that restricts its callers off the nodes on which anyone could reach its ports.
func (r *request) requireAllow() {
	if r.job.RestrictsCallers(r.task) {
		r.allowed.intersect(r.addFixed("allow", filter{Filter: api.Filter{Kind: api.FilterAllow}},
			(*api.Node).EnforcesAllow, func(*api.Node) api.Reason { return "" }))
	}
}

// requireRoomForPreview keeps a preview off the nodes on which the leader would delete it at once.
func (r *request) requireRoomForPreview() {
	if r.job.IsPreview() {
		r.addFixed("room for previews", filter{Filter: api.Filter{Kind: api.FilterPreviewRoom}},
			(*api.Node).HasRoomForPreviews, func(*api.Node) api.Reason { return "" })
	}
}

func (r *request) requireDistinctHosts() {
	r.others = append(r.others, filter{
		Filter: api.Filter{Kind: api.FilterDistinctHosts},
		passes: func(node int) bool { return r.view.counts.live[node] == 0 },
		seen:   func(int) api.Reason { return "" },
	})
}

// value wraps a value from a node or task file in a Reason, truncating it for use in explanations.
func value(text string) api.Reason {
	return reason.Text.New(brief.Text(text, maxFilterValue))
}

// fits reports whether a node that passes the fixed filters can run another instance. It ignores dynamic ports.
func (r *request) fits(node int) bool {
	if !r.task.Reserved().Fits(r.view.free[node]) {
		return false
	}
	for i := range r.others {
		if !r.others[i].passes(node) {
			return false
		}
	}
	return true
}

// passesOthers reports whether the node passes the filters that are not fixed. It ignores resources.
func (r *request) passesOthers(node int) bool {
	return passesAll(r.others, node)
}

func passesAll(filters []filter, node int) bool {
	for i := range filters {
		if !filters[i].passes(node) {
			return false
		}
	}
	return true
}

// canStayOn reports whether an existing instance may remain on the given node.
func (r *request) canStayOn(node int) bool {
	if node < 0 || !r.allowed.has(node) {
		return false
	}
	occupied := r.distinct && r.hosts[node]
	return !occupied
}
