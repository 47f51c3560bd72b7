package show

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
)

// AddInternalAddresses adds the addresses that other tasks use to connect to the job.
func AddInternalAddresses(b *cli.Block, status *api.JobStatus) {
	for _, v := range status.Services {
		host := api.ServiceHost(status.Job.Namespace(), strings.TrimSuffix(v.Name, "."+api.Zone))
		for i, p := range v.Ports {
			allowsNobody := p.Allow != nil && len(p.Allow) == 0
			closed := status.Job.IsCompose() && allowsNobody
			if p.At == 0 || closed {
				continue
			}
			samePort := func(o api.ServicePort) bool { return o.At == p.At && o.UDP == p.UDP }
			if !slices.ContainsFunc(v.Ports[:i], samePort) {
				b.Add("Internal", "%s:%s", host, ServicePortNumber(p))
			}
		}
	}
}

// AddPublicAddresses adds the job's published ports and URLs.
func AddPublicAddresses(b *cli.Block, status *api.JobStatus) {
	addPublishedPorts(b, status)
	for _, v := range status.Routes {
		note := cmp.Or(v.Problem, httpsNote(v.Certificate))
		text := cmp.Or(v.URL, v.Name)
		if note == "" {
			b.Add("URL", "%s", text)
		} else {
			b.Add("URL", "%s (%s)", text, note)
		}
	}
	if slices.ContainsFunc(status.Routes, func(v *api.RouteView) bool { return v.Problem != "" }) {
		return
	}
	if len(status.Routes) == 0 {
		return
	}
	if edges := status.Routes[0].Edges; len(edges) > 0 && edges[0].Local {
		b.Add("Edge", "%s", wording.LocalEdge(edges[0].Name))
	}
}

// maxListedInstances keeps a task that runs on every node from filling the screen with its ports.
const maxListedInstances = 10

func addPublishedPorts(b *cli.Block, status *api.JobStatus) {
	instances := map[string]int{}
	for _, a := range status.Allocations {
		if a.Phase.Terminal() || len(a.Published) == 0 {
			continue
		}
		instances[a.Task]++
		if instances[a.Task] <= maxListedInstances {
			for _, p := range a.Published {
				b.Add("Port", "%s", describePublished(a, p))
			}
		}
	}
	for _, task := range cli.SortedKeys(instances) {
		if more := instances[task] - maxListedInstances; more > 0 {
			b.Add("Port", "likewise for %s of %s", cli.CountOf(more, "more instance"), task)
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

// AddHostAccess says what the job's containers can do on their nodes.
func AddHostAccess(b *cli.Block, j *api.Job) {
	for _, t := range j.Tasks {
		if settings := t.HostAccess(); len(settings) > 0 {
			b.Add("Host access", "%s: %s", t.Name, cli.Printable(strings.Join(settings, ", ")))
		}
	}
}

// CountEdges returns how many of a route's edges have the given status.
func CountEdges(v *api.RouteView, status string) (n int) {
	for _, e := range v.Edges {
		if e.Status == status {
			n++
		}
	}
	return n
}

// ServicePortNumber formats a port, such as "80" or "53/udp".
func ServicePortNumber(p api.ServicePort) string {
	if p.UDP {
		return fmt.Sprintf("%d/udp", p.At)
	}
	return fmt.Sprint(p.At)
}
