package web

import (
	"cmp"
	"time"

	"cube/api"
	"cube/client/network/edge/pathstats"
	"cube/internal/protocol/rpc"
)

// maxCountedPaths is for all jobs together, and takes up to 16 MB.
const maxCountedPaths = 20_000

// attachPaths gives the routes their jobs' tables, and takes over the earlier ones. Each namespace gets the same room.
func (index *routeIndex) attachPaths(routes []*route, earlier map[string]*pathstats.Table) {
	index.paths = map[string]*pathstats.Table{}
	jobs := map[api.Root]int{} // by namespace
	for _, r := range routes {
		if index.paths[r.Job] == nil {
			index.paths[r.Job] = cmp.Or(earlier[r.Job], &pathstats.Table{})
			jobs[api.RootNamespaceOf(r.Job)]++
		}
		r.paths = index.paths[r.Job]
	}
	for job, table := range index.paths {
		table.Resize(maxCountedPaths / len(jobs) / jobs[api.RootNamespaceOf(job)])
	}
}

// Paths returns what has been counted for a job.
func (p *Proxy) Paths(job string) rpc.Paths {
	if table := p.currentRoutes().paths[job]; table != nil {
		return table.Read(time.Now())
	}
	return rpc.Paths{}
}
