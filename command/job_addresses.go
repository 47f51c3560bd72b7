package command

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/api/wording"
)

// addAddresses adds the job's URLs, and the addresses that other tasks use to connect to the job.
func addAddresses(b *block, status *api.JobStatus) {
	for _, v := range status.Services {
		host := api.ServiceHost(status.Job.Namespace(), strings.TrimSuffix(v.Name, "."+api.Zone))
		for i, p := range v.Ports {
			same := func(o api.ServicePort) bool { return o.At == p.At && o.UDP == p.UDP }
			closed := status.Job.AutoVolumes && p.Allow != nil && len(p.Allow) == 0
			if p.At != 0 && !closed && !slices.ContainsFunc(v.Ports[:i], same) {
				b.add("Internal", "%s:%s", host, servicePortNumber(p))
			}
		}
	}
	addPublishedPorts(b, status)
	for _, v := range status.Routes {
		note := cmp.Or(v.Problem, httpsNote(v.Certificate))
		if text := cmp.Or(v.URL, v.Name); note == "" {
			b.add("URL", "%s", text)
		} else {
			b.add("URL", "%s (%s)", text, note)
		}
	}
	if slices.ContainsFunc(status.Routes, func(v *api.RouteView) bool { return v.Problem != "" }) {
		return
	}
	if r := status.Routes; len(r) > 0 && len(r[0].Edges) > 0 && r[0].Edges[0].Local {
		b.add("Edge", "%s", wording.LocalEdge(r[0].Edges[0].Name))
	}
}

// maxListedInstances keeps a task that runs on every node from filling the screen with its ports.
const maxListedInstances = 10

func addPublishedPorts(b *block, status *api.JobStatus) {
	instances := map[string]int{}
	for _, a := range status.Allocations {
		if a.Phase.Terminal() || len(a.Published) == 0 {
			continue
		}
		instances[a.Task]++
		if instances[a.Task] <= maxListedInstances {
			for _, p := range a.Published {
				b.add("Port", "%s", describePublished(a, p))
			}
		}
	}
	for _, task := range sortedKeys(instances) {
		if more := instances[task] - maxListedInstances; more > 0 {
			b.add("Port", "likewise for %s of %s", countOf(more, "more instance"), task)
		}
	}
}

// describePublished returns a text such as "192.0.2.1:8098 -> web:80 (public)".
func describePublished(a *api.Allocation, p api.PublishedPort) string {
	numbers := func(first int) string {
		if p.Count > 0 {
			return fmt.Sprintf("%d-%d", first, first+p.Count-1)
		}
		return strconv.Itoa(first)
	}
	text := fmt.Sprintf("%s -> %s:%s", net.JoinHostPort(p.Address, numbers(p.Host)), a.Task, numbers(p.To))
	if p.UDP {
		text += "/udp"
	}
	if p.Public {
		return text + " (public)"
	}
	return text + " (only on " + a.NodeName + ")"
}

// addHostAccess says what the job's containers can do on their nodes.
func addHostAccess(b *block, j *api.Job) {
	for _, t := range j.Tasks {
		if settings := t.HostAccess(); len(settings) > 0 {
			b.add("Host access", "%s: %s", t.Name, printable(strings.Join(settings, ", ")))
		}
	}
}

func countEdges(v *api.RouteView, status string) (n int) {
	for _, e := range v.Edges {
		if e.Status == status {
			n++
		}
	}
	return n
}

func servicePortNumber(p api.ServicePort) string {
	if p.UDP {
		return fmt.Sprintf("%d/udp", p.At)
	}
	return fmt.Sprint(p.At)
}
