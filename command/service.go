package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/fsm"
)

func newService(m *Meta) *command {
	var read readFlags
	var detailed bool
	unchecked := uncheckedTasks{}
	return &command{
		meta: m, name: "service", args: "[name]", max: 1, namespaced: true, predict: predictJobs,
		synopsis: "List DNS names and endpoints for tasks",
		description: `
Lists the DNS names that tasks use to reach each other. Every task with a port has a DNS name.

With a job, job/task or DNS name, shows which instances receive traffic, and why the others don't.`,
		example: `
$ cube service
$ cube service shop/db
$ cube service db.shop.cube.internal`,
		flags: read.declare,
		run: readAndShow(&read, "listing services",
			func(ctx context.Context, s *session, c api.Cluster, args []string) ([]*api.ServiceView, error) {
				detailed = len(args) > 0
				if detailed {
					found, err := findServices(ctx, s, &read, c, args[0])
					if err == nil {
						unchecked.load(ctx, c, found[0].Job)
					}
					return found, err
				}
				all, err := queryList(ctx, s, &read, c, api.CapRead, c.ListServices)
				return slices.DeleteFunc(all, func(v *api.ServiceView) bool { return !s.inNamespace(v.Job) }), err
			}, func(s *session, f format, services []*api.ServiceView) {
				if detailed {
					printServiceDetails(s, f, services, unchecked)
				} else {
					printServices(s, f, services)
				}
			}),
	}
}

// parseServiceArg accepts a job, job/task or DNS name. The task is empty if the argument only names a job.
func parseServiceArg(s *session, arg string) (job, task string, err error) {
	if arg == "" {
		return "", "", errors.New("the name must not be empty")
	}
	name := strings.TrimSuffix(api.CanonicalHost(arg), "."+api.Zone)
	target, ok := fsm.ParseServiceName(name)
	if !ok {
		target.Job, target.Task = splitName(arg)
	} else if strings.HasSuffix(name, ".ns") {
		return target.Job, target.Task, s.checkNamespaceFlag(target.Job)
	}
	job, err = s.qualify(target.Job)
	return job, target.Task, err
}

func findServices(ctx context.Context, s *session, read *readFlags, c api.Cluster,
	arg string) ([]*api.ServiceView, error) {
	job, task, err := parseServiceArg(s, arg)
	if err != nil {
		return nil, err
	}
	ofJob := func(ctx context.Context, q api.Query) ([]*api.ServiceView, api.ReadMeta, error) {
		return c.JobServices(ctx, job, q)
	}
	found, err := query(ctx, s, read, ofJob)
	if api.CodeOf(err) == api.CodeNotFound && task == "" {
		// Tasks in the same job reach each other by task name alone, so accept that form too.
		task = api.ShortName(job)
		job, err = jobOfService(ctx, s, read, c, job)
		if err == nil {
			found, err = query(ctx, s, read, ofJob)
		}
	}
	found = slices.DeleteFunc(found, func(v *api.ServiceView) bool { return task != "" && v.Task != task })
	if err == nil && len(found) == 0 {
		err = noService(arg)
	}
	return found, err
}

// jobOfService returns the only job that has a task with the given name, which may include a namespace.
func jobOfService(ctx context.Context, s *session, read *readFlags, c api.Cluster, name string) (string, error) {
	all, err := query(ctx, s, read, c.ListServices)
	var matches []string
	for _, v := range all {
		if api.QualifiedName(api.NamespaceOf(v.Job), v.Task) == name {
			matches = append(matches, taskPath(v.Job, v.Task))
		}
	}
	switch len(matches) {
	case 0:
		return "", cmp.Or(err, noService(name))
	case 1:
		job, _ := splitName(matches[0])
		return job, nil
	}
	return "", fmt.Errorf("%q matches several services: %s", name, someNames(matches))
}

func noService(name string) error {
	return fmt.Errorf("service %.80q not found. Only tasks with a port have a DNS name. See 'cube service'",
		name)
}

func printServices(s *session, f format, services []*api.ServiceView) {
	if len(services) == 0 {
		s.print("No services. Cube creates a service for every task that has a port block\n")
		return
	}
	t := newTable("Name", "Task", "Ports", "Healthy")
	problems := problemList{}
	for _, v := range services {
		t.add(v.Name, taskPath(v.Job, v.Task), servicePorts(v), healthyEndpoints(v.Counts))
		problems.add(taskPath(v.Job, v.Task), v.Problem)
	}
	s.printTable(f, t)
	problems.print(s)
}

func printServiceDetails(s *session, f format, services []*api.ServiceView, unchecked uncheckedTasks) {
	for i, v := range services {
		if i > 0 {
			s.print("\n")
		}
		var b block
		b.add("Name", "%s", v.Name)
		b.add("Task", "%s", taskPath(v.Job, v.Task))
		if v.Address.IsValid() {
			b.add("Address", "%s", v.Address)
		}
		b.add("Ports", "%s", servicePorts(v))
		b.add("Allow", "%s", allowedCallers(v))
		b.add("Healthy", "%s", healthyEndpoints(v.Counts))
		b.add("Status", "%s", cmp.Or(v.Problem, "ready"))
		var labels []string
		for _, p := range v.Ports {
			labels = append(labels, p.Label)
		}
		b.addIf("Note", unchecked.note(v.Job, v.Task, labels...))
		s.print(b.render(s.style))
		if len(v.Instances) == 0 {
			continue
		}
		s.section("Instances")
		t := newTable("ID", "Instance", "Node", "Address", "Traffic", "Status")
		t.optional = []string{"ID", "Node"}
		for _, in := range v.Instances {
			t.add(f.id(in.ID), in.Name, in.NodeName, addresses(in.Allocation), trafficOf(in),
				cmp.Or(in.Reason, "healthy"))
		}
		s.printTable(f, t)
	}
}

func trafficOf(in api.ServiceInstance) string {
	switch {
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
			number = servicePortNumber(p)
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

func healthyEndpoints(c api.EndpointCounts) string { return fmt.Sprintf("%d/%d", c.Healthy, c.Total) }
