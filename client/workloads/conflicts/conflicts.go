// Package conflicts finds out whether the ports, networks and container names that a job wants are free on the node.
package conflicts

import (
	"context"
	"slices"
	"strconv"

	"cube/api"
	"cube/client/core/driverset"
	"cube/client/network"
	"cube/internal/model"
)

// Find returns what is taken. edge is nil if the node has no edge process.
func Find(ctx context.Context, drivers *driverset.Set, edge network.EdgePorts, q model.ConflictQuery,
) ([]model.Conflict, error) {
	finder := drivers.ConflictFinder(q.Driver)
	if finder == nil {
		return nil, api.Errorf(api.CodeNotSupported, "driver %s cannot look for conflicts", q.Driver)
	}
	found, err := finder.FindConflicts(ctx, q)
	if err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "%v", err)
	}
	var kept []model.Conflict
	for _, conflict := range found {
		if port, ok := edgePortIn(edge, q, conflict); ok {
			if slices.Contains(q.Ports[conflict.Index].WebPorts(""), port) {
				continue // The edge gives these to a task. If routes need them, the servers know.
			}
			conflict.Kind = model.ConflictEdgePort
		}
		kept = append(kept, conflict)
	}
	return kept, nil
}

// edgePortIn returns the port of a conflict if the program that has it is the edge.
func edgePortIn(edge network.EdgePorts, q model.ConflictQuery, conflict model.Conflict) (port int, ok bool) {
	holderUnknown := conflict.Kind == model.ConflictPort && conflict.Holder == ""
	if !holderUnknown || edge == nil {
		return 0, false
	}
	p := q.Ports[conflict.Index]
	port, err := strconv.Atoi(conflict.Subject)
	return port, err == nil && edge.UsesPort(p.Address, port, p.UDP())
}
