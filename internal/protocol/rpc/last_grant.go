package rpc

import (
	"context"
	"time"
)

// GrantQuery names some of a node's leases.
type GrantQuery struct {
	Node    string
	Volumes []string
}

// LastGrant is a server's answer to a GrantQuery.
type LastGrant struct {
	Index uint64        // every later grant takes the log up to here into account
	Ago   time.Duration // at most the time since the server has started
}

var methodLastGrant = newJSONMethod[GrantQuery, LastGrant]("last-grant")

func (p peer) LastGrant(ctx context.Context, q *GrantQuery) (*LastGrant, error) {
	return methodLastGrant.call(ctx, p.call, q)
}
