package command

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/api/brief"
)

func newRoute(m *Meta) *command {
	var read readFlags
	var detailed bool
	unchecked := uncheckedTasks{}
	return &command{
		meta: m, name: "route", args: "[host]", max: 1, namespaced: true, predict: predictRoutes,
		synopsis: "List routes, read access logs, start maintenance",
		description: `
Lists the routes and exposed ports, with their target tasks, the number of healthy instances, the number of edge nodes
that serve them, and how long their certificates are valid. If a route is not ready, the reason is shown below the
table.

With a host, a URL or a port number, shows the matching routes in detail, and the addresses of the edge nodes.

A route's options go into the task file, as shown below. Changing them restarts no instance.`,
		example: `
$ cube route
$ cube route web.example.com
$ cube route maintenance on web.example.com
$ cube route logs web.example.com

route "web.example.com" {
  password   = secret("site")  # set it with 'cube secret set site'
  from       = ["10.0.0.0/8"]  # allowed addresses
  rate_limit = "600/m"         # for each visitor
  timeout    = "30m"           # for a response to start; default 5m
  protocol   = "https"         # of the instances: http, https or h2c
  compress   = true
  access_log = true
}`,
		flags: read.declare,
		run: readAndShow(&read, "listing routes",
			func(ctx context.Context, s *session, c api.Cluster, args []string) ([]*api.RouteView, error) {
				routes, err := queryList(ctx, s, &read, c, api.CapRead, c.ListRoutes)
				routes = slices.DeleteFunc(routes, func(v *api.RouteView) bool { return !s.inNamespace(v.Job) })
				detailed = len(args) > 0
				if detailed && err == nil {
					routes, err = matchingRoutes(routes, args[0])
					for _, v := range routes {
						if !v.UI {
							unchecked.load(ctx, c, v.Job)
						}
					}
				}
				return routes, err
			}, func(s *session, f format, routes []*api.RouteView) {
				if detailed {
					printRouteDetails(s, f, routes, unchecked)
				} else {
					printRoutes(s, f, routes)
				}
			}),
	}
}

// matchingRoutes returns the routes for the given host, including matching wildcard routes. If arg is a port number, it
// returns the exposed ports with that number. Paths are ignored.
func matchingRoutes(all []*api.RouteView, arg string) ([]*api.RouteView, error) {
	host := routeArgument(arg).Host
	found := slices.DeleteFunc(all, func(v *api.RouteView) bool {
		name, _, _ := strings.Cut(v.Name, "/")
		return name != host && name != api.WildcardFor(host)
	})
	if len(found) == 0 {
		return nil, fmt.Errorf("no route matches %.80q. To list all routes, run 'cube route'", arg)
	}
	return found, nil
}

// routeArgument returns the host and path of a pattern or a URL.
func routeArgument(arg string) api.Route {
	if u, err := url.Parse(arg); err == nil && u.Host != "" {
		arg = u.Hostname() + u.Path
	}
	return api.NewRoute(arg)
}

func printRoutes(s *session, f format, routes []*api.RouteView) {
	if len(routes) == 0 {
		s.print("No routes. To add one, put this in a task: route \"web.example.com\" {}\n")
		return
	}
	t := newTable("Route", "Target", "Healthy", "Edges", "Certificate", "URL")
	t.optional = []string{"URL"}
	t.blank = "-"
	problems := problemList{}
	for _, v := range routes {
		t.add(v.Name, routeTarget(v), routeHealth(v), edgeCount(v), certificateSummary(f, v.Certificate), v.URL)
		problems.add(v.Name, v.Problem)
		for _, problem := range httpsProblems(f, v) {
			problems.add(v.Name, problem)
		}
	}
	s.printTable(f, t)
	problems.print(s)
	printEdgeRecords(s, f, routes[0].Edges)
}

// printEdgeRecords lists the DNS records that the leader manages, if there are any.
func printEdgeRecords(s *session, f format, edges []api.EdgeView) {
	var rows [][]string
	for _, e := range edges {
		for _, r := range e.Records {
			rows = append(rows, []string{r.Name, e.Name, r.Address.String(), string(r.State)})
		}
	}
	if len(rows) == 0 {
		return
	}
	slices.SortFunc(rows, slices.Compare)
	s.section("DNS records")
	t := newTable("Name", "Edge", "Address", "Status")
	for _, row := range rows {
		t.add(row...)
	}
	s.printTable(f, t)
}

// edgeCount says how many edges are ready. One that the leader can't ask probably still serves its visitors.
func edgeCount(v *api.RouteView) string {
	text := fmt.Sprintf("%d/%d", countEdges(v, api.EdgeReady), len(v.Edges))
	if updating := countEdges(v, api.EdgeUpdating); updating > 0 {
		text += fmt.Sprintf(", %d updating", updating)
	}
	switch unknown := countEdges(v, api.EdgeUnknown) + countEdges(v, api.EdgeDisconnected); unknown {
	case 0:
		return text
	case len(v.Edges):
		return "unknown"
	default:
		return fmt.Sprintf("%s, %d unknown", text, unknown)
	}
}

func printRouteDetails(s *session, f format, routes []*api.RouteView, unchecked uncheckedTasks) {
	for i, v := range routes {
		if i > 0 {
			s.print("\n")
		}
		var b block
		b.add("Route", "%s", v.Name)
		b.addIf("URL", v.URL)
		b.addIf("Job", v.Job)
		b.add("Target", "%s", routeTarget(v))
		b.addIf("Healthy", routeHealth(v))
		b.addIf("Options", routeOptions(v))
		b.add("Status", "%s", cmp.Or(v.Problem, "ready"))
		if m := v.Maintenance; m != nil {
			b.add("Since", "%s, by %s", f.ago(m.Since), cmp.Or(m.By, "unknown"))
		}
		b.addIf("Note", unchecked.note(v.Job, v.Task, routePort(v)))
		addCertificate(&b, f, v)
		s.print(b.render(s.style))
	}
	if edges := routes[0].Edges; len(edges) > 0 {
		s.section("Edge nodes")
		t := newTable("Name", "Address", "HTTP", "HTTPS", "Status")
		t.colorColumn(4, s.style.state)
		for _, e := range edges {
			t.add(e.Name, e.Address, strconv.Itoa(e.HTTPPort), strconv.Itoa(e.HTTPSPort), e.Status)
		}
		s.printTable(f, t)
		printEdgeRecords(s, f, edges)
	}
}

// routePort returns the label of the task's port, or "" for a redirect.
func routePort(v *api.RouteView) string {
	if v.Expose != nil {
		return v.Expose.Port
	}
	return v.Route.Port
}

func routeTarget(v *api.RouteView) string {
	if v.UI {
		return "web UI"
	}
	if v.Route != nil && v.Route.Redirect != "" {
		return "redirect to " + v.Route.Redirect
	}
	return taskPath(v.Job, v.Task) + " (" + routePort(v) + ")"
}

func routeHealth(v *api.RouteView) string {
	if v.UI || (v.Route != nil && v.Route.Redirect != "") {
		return ""
	}
	if v.Failure != nil {
		return "failing"
	}
	return healthyEndpoints(v.Counts)
}

func routeOptions(v *api.RouteView) string {
	var options []string
	addIf := func(set bool, text string) {
		if set {
			options = append(options, text)
		}
	}
	if e := v.Expose; e != nil {
		addIf(e.ProxyProtocol, "proxy_protocol")
		addIf(len(e.From) > 0, "from "+strings.Join(e.From, " "))
	}
	if r := v.Route; r != nil {
		addIf(r.Protocol != "", r.Protocol)
		addIf(r.Auth != "", "auth by "+r.Auth)
		addIf(r.Password != "", fmt.Sprintf("password from secret %q (any user name)", r.PasswordSecret()))
		addIf(len(r.From) > 0, "from "+strings.Join(r.From, " "))
		addIf(r.RateLimit != "", "rate_limit "+r.RateLimit)
		addIf(r.Timeout != 0, "timeout "+brief.Duration(r.Timeout))
		addIf(r.Compress, "compress")
		addIf(r.AccessLog, "access_log")
		addIf(r.Strip, "strip")
		addIf(r.Sticky, "sticky")
		if r.Canary != nil {
			options = append(options, fmt.Sprintf("canary %v%%", *r.Canary))
		}
	}
	return strings.Join(options, ", ")
}
