package command

import (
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
	"cube/command/cli"
	"cube/command/project"
	"cube/command/show"
	"cube/command/submit"
	"cube/command/wait"
	"cube/internal/lib/signal"
)

func newRouteMaintenance(m *cli.Meta) *cli.Command {
	var page string
	var output cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "route maintenance", Args: "<on|off> <host>", Min: 2, Max: 2, Namespaced: true,
		Predict:  cli.PredictRoutes,
		Synopsis: "Show a maintenance page instead of a site",
		Description: `
Makes the edge nodes answer all requests for a host with a maintenance page and status 503. With a job or a task instead
of a host, it applies to the hosts of all its routes.

The instances keep running, and other tasks can still reach them. Maintenance lasts until you turn it off, even if you
deploy or stop the job.`,
		Example: `
$ cube route maintenance on shop.example.com
$ cube route maintenance on shop.example.com -page back-soon.html
$ cube route maintenance off shop.example.com`,
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&page, "page", "",
				"Show this HTML `file` instead of the default page. Embed its styles and images.")
			f.BoolVar(&output.JSON, "json", false, "Print the affected routes as JSON.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if args[0] != "on" && args[0] != "off" {
				slices.Reverse(args) // Accept the host first too.
			}
			request, err := maintenanceRequest(args[0], page)
			if err != nil {
				return err
			}
			routes, err := setMaintenance(ctx, s, args[1], request)
			if err != nil {
				return cli.Failed(err, "turning maintenance %s", args[0])
			}
			if done, err := output.Emit(s, routes); done {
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
	if err != nil {
		return r, err
	}
	if err := r.Check(); err != nil {
		return r, err
	}
	if len(page) == 0 || !utf8.Valid(page) {
		return r, fmt.Errorf("%s must contain HTML in UTF-8", file)
	}
	return r, nil
}

// setMaintenance returns the routes once the edges have loaded the change, so that a script can start its work.
func setMaintenance(ctx context.Context, s *cli.Session, name string,
	r api.MaintenanceRequest) ([]*api.RouteView, error) {
	cluster, err := s.Cluster()
	if err != nil {
		return nil, err
	}
	routes, err := siteRoutes(ctx, s, cluster, name)
	if err != nil {
		return nil, err
	}
	for _, site := range sitesOf(routes) {
		r.Host = site.host
		_, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) ([]api.Maintenance, error) {
			return cluster.SetMaintenance(ctx, site.job, r, w)
		})
		if err != nil {
			return nil, err
		}
	}
	waiting, cancel := context.WithTimeout(ctx, wait.EdgeWait)
	defer cancel()
	for {
		routes, err = siteRoutes(ctx, s, cluster, name)
		if err != nil {
			return routes, err
		}
		loaded := show.CountEdges(routes[0], api.EdgeUpdating) == 0
		if loaded || !signal.Pause(waiting, wait.EdgePoll) {
			return routes, nil
		}
	}
}

func printMaintenance(s *cli.Session, routes []*api.RouteView) {
	var lines []string
	for _, v := range routes {
		state := "out of maintenance"
		if v.Maintenance != nil {
			state = wording.InMaintenance(v.Route.Host)
		} else if v.Problem != "" {
			state += ", but " + v.Name + " is not ready: " + v.Problem
		}
		lines = append(lines, cli.Printable(v.Route.Host+" is "+state)+"\n")
	}
	s.Print(strings.Join(slices.Compact(lines), ""))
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
func siteRoutes(ctx context.Context, s *cli.Session, c api.Cluster, name string) ([]*api.RouteView, error) {
	target := routeArgument(name)
	isHost := strings.Contains(name, ".") || strings.Contains(name, "://")
	if isHost && target.Path != "" {
		return nil, fmt.Errorf("this command applies to a whole host or job: remove %.80q", target.Path)
	}
	routes, err := cli.QueryList(ctx, s, &cli.ReadFlags{}, c, api.CapRead, c.ListRoutes)
	if err != nil {
		return nil, err
	}
	routes = slices.DeleteFunc(routes, func(v *api.RouteView) bool { return v.Route == nil || v.UI })
	selects := func(v *api.RouteView) bool {
		return v.Route.Host == target.Host && target.Path == "" && s.InNamespace(v.Job)
	}
	if !isHost && !slices.ContainsFunc(routes, selects) {
		t, err := submit.FindTarget(ctx, s, name, cli.JobOrTask)
		if err != nil {
			return nil, err
		}
		job, task := cli.SplitName(t.Name)
		selects = func(v *api.RouteView) bool { return v.Job == job && (task == "" || v.Task == task) }
	}
	routes = slices.DeleteFunc(routes, func(v *api.RouteView) bool { return !selects(v) })
	if len(routes) == 0 {
		return nil, fmt.Errorf("no route has the host or job %.80q. To list all routes, run 'cube route'", name)
	}
	return routes, nil
}
