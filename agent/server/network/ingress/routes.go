package ingress

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// troubleRefresh is how long a query for routes may block. Problems can begin or end without a change of the state.
const troubleRefresh = 30 * time.Second

// ListRoutes implements api.Routing.
func (s *Service) ListRoutes(ctx context.Context, q api.Query) ([]*api.RouteView, api.ReadMeta, error) {
	s.dispatcher.AwaitNodes(ctx, func(n *api.Node) bool { return n.Edge != nil && !q.Stale })
	if q.Wait == 0 || q.Wait > troubleRefresh {
		q.Wait = troubleRefresh
	}
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.RouteView]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableRoutes}, fsm.WatchKey{Table: fsm.TableAllocations},
			fsm.WatchKey{Table: fsm.TableNodes}, fsm.WatchKey{Table: fsm.TableCertificates},
			fsm.WatchKey{Table: fsm.TableJobs}),
		Get: func(snapshot *fsm.Snapshot) (out []*api.RouteView, _ error) {
			edges := s.EdgeViews(snapshot)
			if snapshot.UIHost().Host != "" {
				out = append(out, s.uiRouteView(snapshot, edges))
			}
			for j := range snapshot.RoutedJobs() {
				if api.PermissionsFrom(ctx).Sees(j.Name) {
					out = append(out, s.RouteViews(snapshot, j, edges)...)
				}
			}
			for _, r := range snapshot.StoppedRoutes() {
				if api.PermissionsFrom(ctx).Sees(r.Job) {
					v := &api.RouteView{Name: r.Pattern(), Job: r.Job, Task: r.Task, Route: &r.Route, Edges: edges,
						Stopped: true}
					s.explainRefusal(snapshot, v)
					out = append(out, v)
				}
			}
			out = slices.DeleteFunc(out, func(v *api.RouteView) bool { return !strings.HasPrefix(v.Name, q.Prefix) })
			slices.SortFunc(out, func(a, b *api.RouteView) int {
				return cmp.Or(cmp.Compare(exposedPort(a), exposedPort(b)), cmp.Compare(a.Name, b.Name))
			})
			return out, s.addTroubles(ctx, snapshot, out)
		},
	})
}

// addTroubles tells each route what the cluster's list of problems says about it.
func (s *Service) addTroubles(ctx context.Context, snapshot *fsm.Snapshot, routes []*api.RouteView) error {
	if len(routes) == 0 {
		return nil
	}
	problems, err := s.problemsByJob(ctx, snapshot)
	if err != nil {
		return err
	}
	for _, v := range routes {
		if v.Failure != nil { // A problem only names so many sites.
			v.Trouble = api.SiteFailing
			continue
		}
		for _, p := range problems[v.Job] {
			at := slices.Index(p.Sites, v.Name)
			if at < 0 || v.Stopped {
				continue
			}
			v.Trouble = api.SiteDegraded
			if at < p.SitesDown {
				v.Trouble = api.SiteDown
			}
			v.Problem = cmp.Or(v.Problem, wording.SiteProblem(v.Trouble, p))
			break
		}
	}
	return nil
}

func exposedPort(v *api.RouteView) int {
	if v.Expose == nil {
		return 0
	}
	return v.Expose.Listen
}

// EdgeViews returns the edge nodes, sorted by name. Only the leader knows whether they are connected.
func (s *Service) EdgeViews(snapshot *fsm.Snapshot) (edges []api.EdgeView) {
	connected, notLeader := s.connectedEdges(snapshot)
	for _, n := range snapshot.Edges() {
		e := api.EdgeView{Name: n.Name, Address: cmp.Or(n.ExternalAddress(), n.Address), EdgeInfo: *n.Edge,
			Status: api.EdgeReady, Records: n.EdgeRecords, Denied: !snapshot.EdgeAllowed(n.ID), NodeID: n.ID}
		if e.Local {
			e.Address = "127.0.0.1"
		}
		has, ok := connected[n.ID]
		switch {
		case n.Status == api.NodeDown:
			e.Status = api.EdgeDown
		case n.Drain != nil:
			e.Status = api.EdgeDraining
		case notLeader != nil:
			e.Status = api.EdgeUnknown
		case !ok:
			e.Status = api.EdgeDisconnected
		case has.Ingress != snapshot.TableIndex(fsm.WatchKey{Table: fsm.TableRoutes}):
			e.Status = api.EdgeUpdating
		}
		edges = append(edges, e)
	}
	if slices.ContainsFunc(edges, func(e api.EdgeView) bool { return !e.Local }) {
		// A local edge must not hide that the real ones are down, or provide the port for a URL.
		edges = slices.DeleteFunc(edges, func(e api.EdgeView) bool { return e.Local })
	}
	slices.SortStableFunc(edges, func(a, b api.EdgeView) int { return cmp.Compare(a.Name, b.Name) })
	return edges
}

// RouteViews describes the routes and exposed ports of a job that is not stopped.
func (s *Service) RouteViews(snapshot *fsm.Snapshot, j *api.Job, edges []api.EdgeView) (out []*api.RouteView) {
	counts := countEndpoints(snapshot, j.Name)
	add := func(t *api.Task, label string, v *api.RouteView) {
		v.Job, v.Task = j.Name, t.Name
		v.Edges = edges
		v.EdgeStarting = len(edges) == 0 && localEdgeCandidate(snapshot) != nil
		if v.Route != nil && v.Route.UsesTLS() {
			v.Certificate = s.CertificateStatus(snapshot, fsm.TLSHostOf(j.Name, v.Route), edges)
		}
		v.URL = urlOf(snapshot, v)
		v.Problem = cmp.Or(edgeProblem(snapshot, v.Route, edges), exposeProblem(snapshot, v))
		if port, ok := t.Port(label); ok {
			v.Counts = counts[t.Name]
			v.Problem = cmp.Or(v.Problem, wording.ServiceProblem(v.Counts, port.OnUnhealthy != api.PortClose))
		}
		for _, f := range snapshot.RouteFailures(j.Name) {
			if f.Route == v.Name {
				v.Failure = &f
				v.Problem = strings.TrimSuffix(wording.RouteFailure(f)+"; "+v.Problem, "; ")
			}
		}
		if v.Route != nil {
			s.explainRefusal(snapshot, v)
		}
		out = append(out, v)
	}
	for _, t := range j.Tasks {
		for _, r := range t.Routes {
			add(t, r.Port, &api.RouteView{Name: r.Pattern(), Route: &r})
		}
		for _, e := range t.Exposes {
			add(t, e.Port, &api.RouteView{Name: e.Name(t), Expose: &e})
		}
	}
	return out
}

// explainRefusal completes the view of a route whose requests the edges don't pass on.
func (s *Service) explainRefusal(snapshot *fsm.Snapshot, v *api.RouteView) {
	for _, m := range snapshot.Maintenance(v.Job) {
		if m.Host == v.Route.Host {
			v.Maintenance = &m
		}
	}
	j := snapshot.Job(v.Job)
	switch {
	case v.Maintenance != nil:
		v.Problem = wording.InMaintenance(v.Route.Host)
	case v.Stopped:
		v.Problem = wording.RouteStopped
	case v.Route.Redirect == "" && scaledToZero(j, j.Task(v.Task)):
		v.Problem = wording.RouteScaledToZero
	case v.Route.Auth != "" && !hasGateway(snapshot, j, v):
		v.Problem = wording.UnusableGateway(v.Route.Gateway())
	case v.Route.Password != "":
		v.Problem = cmp.Or(s.passwordProblem(snapshot, j.SecretName(v.Route.PasswordSecret()), v.Edges), v.Problem)
		fallthrough
	case v.Route.Auth != "":
		if s.authority(snapshot).PasswordNeedsHTTPS(v.Route) && v.Certificate.NotAfter.IsZero() {
			v.Problem = cmp.Or(v.Problem, wording.PasswordAwaitsCertificate)
		}
	}
}

func scaledToZero(j *api.Job, t *api.Task) bool { return j.Slots(t) == 0 }

func hasGateway(snapshot *fsm.Snapshot, j *api.Job, v *api.RouteView) bool {
	g := v.Route.Gateway()
	to, exists := snapshot.ResolveService(g.Service(j))
	if !exists {
		return false
	}
	owner := snapshot.Job(to.Job)
	if owner.Stopped || scaledToZero(owner, owner.Task(to.Task)) {
		return false
	}
	_, allowed := g.FindPort(snapshot.ServicePorts(to.Job, to.Task), to.Job, api.SlotName{Job: j.Name, Task: v.Task})
	return allowed
}

func (s *Service) passwordProblem(snapshot *fsm.Snapshot, secret string, edges []api.EdgeView) string {
	if key, err := s.keyring.ClusterKey(); err == nil {
		if _, usable := s.edgeSets.Get(snapshot, s.authority(snapshot), key, true).Passwords[secret]; !usable {
			return wording.UnusablePassword(secret)
		}
	}
	for _, e := range edges {
		if e.Denied && e.Status != api.EdgeDown {
			return "node " + e.Name + " may not check passwords, so it refuses all requests. Run 'cube node edge " +
				e.Name + "'"
		}
	}
	return ""
}

// exposeProblem lists the edge nodes that failed to open an exposed port. Nodes report such failures in a node
// attribute.
func exposeProblem(snapshot *fsm.Snapshot, v *api.RouteView) string {
	if v.Expose == nil {
		return ""
	}
	var problems []string
	for _, n := range snapshot.Edges() {
		if n.Status == api.NodeDown {
			continue
		}
		if reason := n.Attributes["edge.expose."+v.Name]; reason != "" {
			problems = append(problems, "node "+n.Name+" can't open the port: "+reason)
		}
	}
	slices.Sort(problems)
	return strings.Join(problems, "; ")
}

// urlOf returns the value of api.RouteView.URL. Edges can listen on different ports, so urlOf uses the port of a ready
// edge if possible.
func urlOf(snapshot *fsm.Snapshot, v *api.RouteView) string {
	if v.Route != nil && v.Route.Host == api.PublicIPHost {
		return publicIPURL(v.Route, edgeAddresses(snapshot, v.Edges))
	}
	i := slices.IndexFunc(v.Edges, func(e api.EdgeView) bool { return e.Status == api.EdgeReady })
	if i < 0 {
		i = slices.IndexFunc(v.Edges, func(e api.EdgeView) bool { return e.Status != api.EdgeDown })
	}
	if i < 0 {
		return ""
	}
	edge := v.Edges[i]
	if v.Expose != nil {
		port, protocol, _ := strings.Cut(v.Name, "/")
		return protocol + "://" + net.JoinHostPort(edge.Address, port)
	}
	if c := v.Certificate; c != nil && !c.NotAfter.IsZero() {
		for _, e := range v.Edges[i:] {
			if servesHTTPS(e) {
				return routeURL(v.Route, "https", e.HTTPSPort, 443)
			}
		}
	}
	return routeURL(v.Route, "http", edge.HTTPPort, 80)
}

func servesHTTPS(e api.EdgeView) bool {
	return !e.Denied && e.Status != api.EdgeDown && e.HTTPSPort != 0
}

func routeURL(r *api.Route, scheme string, port, defaultPort int) string {
	host := r.Host
	if port != defaultPort {
		host += ":" + strconv.Itoa(port)
	}
	return scheme + "://" + host + r.Path
}
