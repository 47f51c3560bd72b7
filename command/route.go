package command

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
	"cube/command/show"
)

func newRoute(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var detailed bool
	unchecked := show.UncheckedTasks{}
	return &cli.Command{
		Meta: m, Name: "route", Args: "[host]", Max: 1, Namespaced: true, Predict: cli.PredictRoutes,
		Synopsis: "List routes, read access logs, start maintenance",
		Description: `
Lists the routes and exposed ports, with their target tasks, the number of healthy instances, the number of edge nodes
that serve them, and how long their certificates are valid. If a route is not ready, the reason is shown below the
table.

With a host, a URL or a port number, shows the matching routes in detail, and the addresses of the edge nodes.

A route's options go into the task file, as shown below. Changing them restarts no instance.`,
		Example: `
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
		Flags: read.Declare,
		Run: cli.ReadAndShow(&read, "listing routes",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) ([]*api.RouteView, error) {
				routes, err := cli.QueryList(ctx, s, &read, c, api.CapRead, c.ListRoutes)
				routes = slices.DeleteFunc(routes, func(v *api.RouteView) bool { return !s.InNamespace(v.Job) })
				detailed = len(args) > 0
				if detailed && err == nil {
					routes, err = matchingRoutes(routes, args[0])
					for _, v := range routes {
						if !v.UI {
							unchecked.Load(ctx, c, v.Job)
						}
					}
				}
				return routes, err
			}, func(s *cli.Session, f cli.Format, routes []*api.RouteView) {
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

// routeArgument returns the host and path of a pattern or a URL. An IP address stands for api.PublicIPHost.
func routeArgument(arg string) api.Route {
	if u, err := url.Parse(arg); err == nil && u.Host != "" {
		arg = u.Hostname() + u.Path
	}
	r := api.NewRoute(arg)
	if _, err := netip.ParseAddr(r.Host); err == nil {
		r.Host = api.PublicIPHost
	}
	return r
}

func printRoutes(s *cli.Session, f cli.Format, routes []*api.RouteView) {
	if len(routes) == 0 {
		s.Print("No routes. To add one, put this in a task: route \"web.example.com\" {}\n")
		return
	}
	t := cli.NewTable("Route", "Target", "Healthy", "Edges", "Certificate", "URL")
	t.Optional = []string{"URL"}
	t.Blank = "-"
	problems := show.ProblemList{}
	for _, v := range routes {
		t.Add(v.Name, routeTarget(v), routeHealth(v), edgeCount(v), show.CertificateSummary(f, v.Certificate), v.URL)
		problems.Add(v.Name, v.Problem)
		for _, problem := range show.HTTPSProblems(f, v) {
			problems.Add(v.Name, problem)
		}
	}
	s.PrintTable(f, t)
	problems.Print(s)
	printEdgeRecords(s, f, routes[0].Edges)
}

// printEdgeRecords lists the DNS records that the leader manages, if there are any.
func printEdgeRecords(s *cli.Session, f cli.Format, edges []api.EdgeView) {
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
	s.Section("DNS records")
	t := cli.NewTable("Name", "Edge", "Address", "Status")
	for _, row := range rows {
		t.Add(row...)
	}
	s.PrintTable(f, t)
}

// edgeCount says how many edges are ready. An edge that the leader can't reach counts as unknown, because it probably
// still serves its visitors.
func edgeCount(v *api.RouteView) string {
	text := fmt.Sprintf("%d/%d", show.CountEdges(v, api.EdgeReady), len(v.Edges))
	if updating := show.CountEdges(v, api.EdgeUpdating); updating > 0 {
		text += fmt.Sprintf(", %d updating", updating)
	}
	unknown := show.CountEdges(v, api.EdgeUnknown) + show.CountEdges(v, api.EdgeDisconnected)
	switch unknown {
	case 0:
		return text
	case len(v.Edges):
		return "unknown"
	default:
		return fmt.Sprintf("%s, %d unknown", text, unknown)
	}
}

func printRouteDetails(s *cli.Session, f cli.Format, routes []*api.RouteView, unchecked show.UncheckedTasks) {
	for i, v := range routes {
		if i > 0 {
			s.Print("\n")
		}
		var b cli.Block
		b.Add("Route", "%s", v.Name)
		b.AddIf("URL", v.URL)
		b.AddIf("Job", v.Job)
		b.Add("Target", "%s", routeTarget(v))
		b.AddIf("Healthy", routeHealth(v))
		b.AddIf("Options", routeOptions(v))
		b.Add("Status", "%s", cmp.Or(v.Problem, "ready"))
		if m := v.Maintenance; m != nil {
			b.Add("Since", "%s, by %s", f.Ago(m.Since), cmp.Or(m.By, "unknown"))
		}
		b.AddIf("Note", unchecked.Note(v.Job, v.Task, routePort(v)))
		show.AddCertificate(&b, f, v)
		s.Print(b.Render(s.Style))
	}
	if edges := routes[0].Edges; len(edges) > 0 {
		s.Section("Edge nodes")
		t := cli.NewTable("Name", "Address", "HTTP", "HTTPS", "Status")
		t.ColorColumn(4, s.Style.State)
		for _, e := range edges {
			t.Add(e.Name, e.Address, strconv.Itoa(e.HTTPPort), strconv.Itoa(e.HTTPSPort), e.Status)
		}
		s.PrintTable(f, t)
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
	return cli.TaskPath(v.Job, v.Task) + " (" + routePort(v) + ")"
}

func routeHealth(v *api.RouteView) string {
	redirects := v.Route != nil && v.Route.Redirect != ""
	if v.UI || redirects {
		return ""
	}
	if v.Failure != nil {
		return "failing"
	}
	if v.Trouble != "" && v.Counts.Healthy > 0 { // The count alone would look fine.
		return string(v.Trouble)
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
