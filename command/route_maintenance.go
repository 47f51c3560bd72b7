package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"cube/api"
	"cube/api/wording"
	"cube/command/project"
	"cube/internal/lib/signal"
)

func newRouteMaintenance(m *Meta) *command {
	var page string
	var output readFlags
	return &command{
		meta: m, name: "route maintenance", args: "<on|off> <host>", min: 2, max: 2, namespaced: true,
		predict:  predictRoutes,
		synopsis: "Show a maintenance page instead of a site",
		description: `
Makes the edge nodes answer all requests for a host with a maintenance page and status 503. With a job's name instead of
a host, it applies to all of that job's routes.

The instances keep running, and other tasks can still reach them. Maintenance lasts until you turn it off, even if you
deploy or stop the job.`,
		example: `
$ cube route maintenance on shop.example.com
$ cube route maintenance on shop.example.com -page back-soon.html
$ cube route maintenance off shop.example.com`,
		flags: func(f *flag.FlagSet) {
			f.StringVar(&page, "page", "",
				"Show this HTML `file` instead of the default page. Embed its styles and images.")
			f.BoolVar(&output.json, "json", false, "Print the affected routes as JSON.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if args[0] != "on" && args[0] != "off" {
				slices.Reverse(args)
			}
			request, err := maintenanceRequest(args[0], page)
			if err != nil {
				return err
			}
			routes, err := setMaintenance(ctx, s, args[1], request)
			if err != nil {
				return failed(err, "turning maintenance %s", args[0])
			}
			if done, err := output.emit(s, routes); done {
				return err
			}
			printMaintenance(s, routes)
			return nil
		},
	}
}

func maintenanceRequest(state, file string) (r api.MaintenanceRequest, _ error) {
	r.On = state == "on"
	switch {
	case !r.On && state != "off":
		return r, errors.New("specify on or off, as in 'cube route maintenance on shop.example.com'")
	case file == "":
		return r, nil
	case !r.On:
		return r, errors.New("-page is only allowed with on")
	}
	f, err := project.OpenNamed(file)
	if err != nil {
		return r, err
	}
	defer f.Close()
	page, err := io.ReadAll(io.LimitReader(f, api.MaxMaintenancePage+1))
	r.Page = string(page)
	if err == nil {
		err = r.Check()
	}
	if err == nil && (len(page) == 0 || !utf8.Valid(page)) {
		err = fmt.Errorf("%s must contain HTML in UTF-8", file)
	}
	return r, err
}

// setMaintenance returns the routes once the edges have loaded the change, so that a script can start its work.
func setMaintenance(ctx context.Context, s *session, name string, r api.MaintenanceRequest) ([]*api.RouteView, error) {
	cluster, err := s.cluster()
	if err != nil {
		return nil, err
	}
	routes, err := siteRoutes(ctx, s, cluster, name)
	if err != nil {
		return nil, err
	}
	for _, site := range sitesOf(routes) {
		r.Host = site.host
		_, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) ([]api.Maintenance, error) {
			return cluster.SetMaintenance(ctx, site.job, r, w)
		})
		if err != nil {
			return nil, err
		}
	}
	waiting, cancel := context.WithTimeout(ctx, edgeWait)
	defer cancel()
	for {
		routes, err = siteRoutes(ctx, s, cluster, name)
		if err != nil || countEdges(routes[0], api.EdgeUpdating) == 0 || !signal.Pause(waiting, edgePoll) {
			return routes, err
		}
	}
}

func printMaintenance(s *session, routes []*api.RouteView) {
	var lines []string
	for _, v := range routes {
		state := "out of maintenance"
		if v.Maintenance != nil {
			state = wording.InMaintenance(v.Route.Host)
		} else if v.Problem != "" {
			state += ", but " + v.Name + " is not ready: " + v.Problem
		}
		lines = append(lines, printable(v.Route.Host+" is "+state)+"\n")
	}
	s.print(strings.Join(slices.Compact(lines), ""))
	for _, e := range routes[0].Edges {
		if e.Status != api.EdgeReady && e.Status != api.EdgeDraining {
			fmt.Fprintf(s.Stderr, "Warning: edge node %s is %s, and has not confirmed the change\n", e.Name, e.Status)
		}
	}
}

// site stands for a job's routes on one host.
type site struct{ job, host string }

func sitesOf(routes []*api.RouteView) (sites []site) {
	for _, v := range routes {
		if s := (site{v.Job, v.Route.Host}); !slices.Contains(sites, s) {
			sites = append(sites, s)
		}
	}
	return sites
}

// siteRoutes returns the routes of a host or a job, or an error if there are none. A host doesn't select the wildcard
// that matches it, which serves other sites too.
func siteRoutes(ctx context.Context, s *session, c api.Cluster, name string) ([]*api.RouteView, error) {
	target := routeArgument(name)
	if target.Path != "" {
		return nil, fmt.Errorf("this command applies to a whole host or job: remove %.80q", target.Path)
	}
	routes, err := queryList(ctx, s, &readFlags{}, c, api.CapRead, c.ListRoutes)
	job := api.QualifiedName(cmp.Or(s.general.namespace, api.DefaultNamespace), name)
	if strings.Contains(name, ":") {
		job = api.QualifiedName(api.SplitName(name))
	}
	routes = slices.DeleteFunc(routes, func(v *api.RouteView) bool {
		return v.Route == nil || v.UI || (v.Job != job && (v.Route.Host != target.Host || !s.inNamespace(v.Job)))
	})
	if err == nil && len(routes) == 0 {
		err = fmt.Errorf("no route has the host or job %.80q. To list all routes, run 'cube route'", name)
	}
	return routes, err
}
