package client

import (
	"context"
	"slices"
	"strconv"

	"cube/api"
	"cube/internal/model"
)

// FindConflicts implements rpc.Worker.
func (c *Client) FindConflicts(ctx context.Context, q model.ConflictQuery) ([]model.Conflict, error) {
	finder := c.drivers.ConflictFinder(q.Driver)
	if finder == nil {
		return nil, api.Errorf(api.CodeNotSupported, "driver %s cannot look for conflicts", q.Driver)
	}
	found, err := finder.FindConflicts(ctx, q)
	if err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "%v", err)
	}
	var kept []model.Conflict
	for _, conflict := range found {
		if port, ok := c.edgePortIn(q, conflict); ok {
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
func (c *Client) edgePortIn(q model.ConflictQuery, conflict model.Conflict) (port int, ok bool) {
	holderUnknown := conflict.Kind == model.ConflictPort && conflict.Holder == ""
	if !holderUnknown || c.cfg.EdgeProcess == nil {
		return 0, false
	}
	p := q.Ports[conflict.Index]
	port, err := strconv.Atoi(conflict.Subject)
	return port, err == nil && c.cfg.EdgeProcess.UsesPort(p.Address, port, p.UDP())
}
