package fsm

import (
	"encoding/json"

	"cube/api"
)

// Edges receive all routes in one message. If the message became too large to send, they would stop receiving updates
// altogether. The per-namespace limit keeps a single namespace from using up all the space.
const (
	maxRouteBytes          = 16 << 20
	maxNamespaceRouteBytes = 4 << 20
)

// routeBytes estimates how many bytes a job adds to the encoded api.Ingress.
func routeBytes(j *api.Job) (n int) {
	const overhead = len(`,"UDP":true,"Service":""`)
	for _, t := range j.Tasks {
		if count := len(t.Routes) + len(t.Exposes); count > 0 {
			encoded, _ := json.Marshal([]any{t.Routes, t.Exposes}) // cannot fail for a valid job
			n += len(encoded) + count*(overhead+len(api.ServiceName(j.Name, t.Name)))
		}
	}
	return n
}

func (t *tables) checkRouteSize(jobs []*api.Job) error {
	var grown []*api.Job
	total, byNamespace := 0, map[string]int{}
	add := func(job string, bytes int) {
		total += bytes
		byNamespace[api.NamespaceOf(job)] += bytes
	}
	for _, j := range jobs {
		held, _ := t.routes.Get(routeRow{job: j.Name})
		more := routeBytes(j) - held.bytes
		if add(j.Name, more); more > 0 {
			grown = append(grown, j)
		}
	}
	if len(grown) == 0 {
		return nil
	}
	t.routes.Scan(func(row routeRow) bool {
		add(row.job, row.bytes)
		return true
	})
	for _, j := range grown {
		if total > maxRouteBytes || byNamespace[api.NamespaceOf(j.Name)] > maxNamespaceRouteBytes {
			return j.RouteClaims()[0].Errorf("exceeds the size limit for routes (%d MiB per namespace, %d MiB in "+
				"total). Remove unused routes or long headers", maxNamespaceRouteBytes>>20, maxRouteBytes>>20)
		}
	}
	return nil
}
