package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
	"cube/command/submit"
	"cube/fsm"
)

func newService(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var detailed bool
	unchecked := show.UncheckedTasks{}
	return &cli.Command{
		Meta: m, Name: "service", Args: "[name]", Max: 1, Namespaced: true, Predict: cli.PredictJobs,
		Synopsis: "List DNS names and endpoints for tasks",
		Description: `
Lists the DNS names that tasks use to reach each other. Every task with a port has a DNS name.

With a job, job/task or DNS name, shows which instances receive traffic, and why the others don't.`,
		Example: `
$ cube service
$ cube service shop/db
$ cube service db.shop.cube.internal`,
		Flags: read.Declare,
		Run: cli.ReadAndShow(&read, "listing services",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) ([]*api.ServiceView, error) {
				detailed = len(args) > 0
				if detailed {
					found, err := findServices(ctx, s, &read, c, args[0])
					if err == nil {
						unchecked.Load(ctx, c, found[0].Job)
					}
					return found, err
				}
				all, err := cli.QueryList(ctx, s, &read, c, api.CapRead, c.ListServices)
				return slices.DeleteFunc(all, func(v *api.ServiceView) bool { return !s.InNamespace(v.Job) }), err
			}, func(s *cli.Session, f cli.Format, services []*api.ServiceView) {
				if detailed {
					printServiceDetails(s, f, services, unchecked)
				} else {
					printServices(s, f, services)
				}
			}),
	}
}

// parseServiceArg accepts a job, job/task or DNS name. The task is empty if the argument only names a job.
func parseServiceArg(ctx context.Context, s *cli.Session, arg string) (job, task string, err error) {
	if arg == "" {
		return "", "", errors.New("the name must not be empty")
	}
	if !strings.Contains(arg, ".") {
		t, err := submit.FindTarget(ctx, s, arg, cli.JobOrTask)
		job, task = cli.SplitName(t.Name)
		return job, task, err
	}
	name := strings.TrimSuffix(api.CanonicalHost(arg), "."+api.Zone)
	target, ok := fsm.ParseServiceName(name)
	if !ok {
		target.Job, target.Task = cli.SplitName(arg)
	} else if strings.HasSuffix(name, ".ns") {
		return target.Job, target.Task, s.CheckNamespaceFlag(target.Job)
	}
	job, err = s.Qualify(target.Job)
	return job, target.Task, err
}

func findServices(ctx context.Context, s *cli.Session, read *cli.ReadFlags, c api.Cluster,
	arg string) ([]*api.ServiceView, error) {
	job, task, err := parseServiceArg(ctx, s, arg)
	if err != nil {
		return nil, err
	}
	ofJob := func(ctx context.Context, q api.Query) ([]*api.ServiceView, api.ReadMeta, error) {
		return c.JobServices(ctx, job, q)
	}
	found, err := cli.Query(ctx, s, read, ofJob)
	if api.CodeOf(err) == api.CodeNotFound && task == "" {
		// Tasks in the same job reach each other by task name alone, so accept that form too.
		task = api.ShortName(job)
		job, err = jobOfService(ctx, s, read, c, job)
		if err == nil {
			found, err = cli.Query(ctx, s, read, ofJob)
		}
	}
	found = slices.DeleteFunc(found, func(v *api.ServiceView) bool { return task != "" && v.Task != task })
	if err == nil && len(found) == 0 {
		err = serviceNotFound(arg)
	}
	return found, err
}

// jobOfService returns the only job that has a task with the given name, which may include a namespace.
func jobOfService(ctx context.Context, s *cli.Session, read *cli.ReadFlags, c api.Cluster,
	name string) (string, error) {
	all, err := cli.Query(ctx, s, read, c.ListServices)
	var matches []string
	for _, v := range all {
		if api.QualifiedName(api.NamespaceOf(v.Job), v.Task) == name {
			matches = append(matches, cli.TaskPath(v.Job, v.Task))
		}
	}
	switch len(matches) {
	case 0:
		return "", cmp.Or(err, serviceNotFound(name))
	case 1:
		job, _ := cli.SplitName(matches[0])
		return job, nil
	}
	return "", fmt.Errorf("%q matches several services: %s", name, show.SomeNames(matches))
}

func serviceNotFound(name string) error {
	return fmt.Errorf("service %.80q not found. Only tasks with a port have a DNS name. See 'cube service'",
		name)
}

func printServices(s *cli.Session, f cli.Format, services []*api.ServiceView) {
	if len(services) == 0 {
		s.Print("No services. Cube creates a service for every task that has a port block\n")
		return
	}
	t := cli.NewTable("Name", "Task", "Ports", "Healthy")
	problems := show.ProblemList{}
	for _, v := range services {
		t.Add(v.Name, cli.TaskPath(v.Job, v.Task), servicePorts(v), healthyEndpoints(v.Counts))
		problems.Add(cli.TaskPath(v.Job, v.Task), v.Problem)
	}
	s.PrintTable(f, t)
	problems.Print(s)
}

func printServiceDetails(s *cli.Session, f cli.Format, services []*api.ServiceView, unchecked show.UncheckedTasks) {
	for i, v := range services {
		if i > 0 {
			s.Print("\n")
		}
		var b cli.Block
		b.Add("Name", "%s", v.Name)
		b.Add("Task", "%s", cli.TaskPath(v.Job, v.Task))
		if v.Address.IsValid() {
			b.Add("Address", "%s", v.Address)
		}
		b.Add("Ports", "%s", servicePorts(v))
		b.Add("Allow", "%s", allowedCallers(v))
		b.Add("Healthy", "%s", healthyEndpoints(v.Counts))
		b.Add("Status", "%s", cmp.Or(v.Problem, "ready"))
		var labels []string
		for _, p := range v.Ports {
			labels = append(labels, p.Label)
		}
		b.AddIf("Note", unchecked.Note(v.Job, v.Task, labels...))
		s.Print(b.Render(s.Style))
		if len(v.Instances) == 0 {
			continue
		}
		s.Section("Instances")
		t := cli.NewTable("ID", "Instance", "Node", "Address", "Traffic", "Status")
		t.Optional = []string{"ID", "Node"}
		for _, in := range v.Instances {
			t.Add(f.ID(in.ID), in.Name, in.NodeName, show.Addresses(in.Allocation), trafficOf(in),
				cmp.Or(in.Reason, "healthy"))
		}
		s.PrintTable(f, t)
	}
}

func trafficOf(in api.ServiceInstance) string {
	switch {
	case in.Reason == string(api.StateUnknown):
		return in.Reason
	case !in.InUse:
		return "no"
	case in.Reason != "":
		return "last resort"
	case in.Canary:
		return "canary"
	}
	return "yes"
}

func servicePorts(v *api.ServiceView) string {
	var ports []string
	for _, p := range v.Ports {
		number := "dynamic"
		if p.At != 0 {
			number = show.ServicePortNumber(p)
		}
		ports = append(ports, number+" ("+p.Label+")")
	}
	return strings.Join(ports, ", ")
}

// allowedCallers says who may connect to each port.
func allowedCallers(v *api.ServiceView) string {
	var ports []string
	for _, p := range v.Ports {
		callers := strings.Join(append([]string{"this job"}, p.Allow...), ", ")
		if p.Allow == nil {
			callers = "this namespace"
		} else if slices.Contains(p.Allow, "*") {
			callers = "all jobs"
		}
		ports = append(ports, callers+" ("+p.Label+")")
	}
	return strings.Join(ports, "; ")
}

func healthyEndpoints(c api.EndpointCounts) string {
	if c.Unknown {
		return "unknown"
	}
	return fmt.Sprintf("%d/%d", c.Healthy, c.Total)
}
