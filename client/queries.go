package client

import (
	"context"
	"errors"
	"time"

	"cube/api"
	"cube/internal/protocol/rpc"
)

var errNotConnected = errors.New("not connected to a server")

// secretQueryTimeout is longer than the maximum time a server waits for its state to catch up.
const secretQueryTimeout = 10 * time.Second

func (l *link) fetchSecrets(ctx context.Context, id api.ID) (*rpc.SecretAnswer, error) {
	conn, ok := l.c.Current()
	if !ok {
		return nil, errNotConnected
	}
	l.mu.Lock()
	q := &rpc.SecretQuery{Node: l.c.id, Allocation: id, Epoch: l.cluster.Epoch,
		Index: max(l.cluster.Index, l.pollIndex)}
	l.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, secretQueryTimeout)
	defer cancel()
	return conn.AllocationSecrets(ctx, q)
}

func (l *link) neededImages(ctx context.Context, images []string) (*rpc.ImageAnswer, error) {
	conn, ok := l.c.Current()
	if !ok {
		return nil, api.Errorf(api.CodeUnavailable, "not connected to a server")
	}
	l.mu.Lock()
	q := &rpc.ImageQuery{Node: l.c.id, Epoch: l.cluster.Epoch, Index: max(l.cluster.Index, l.pollIndex), Images: images}
	l.mu.Unlock()
	return conn.NeededImages(ctx, q)
}

func (l *link) purgedJobs(ctx context.Context, jobs []string) (*rpc.PurgeAnswer, error) {
	conn, ok := l.c.Current()
	if !ok {
		return nil, errNotConnected
	}
	l.mu.Lock()
	q := &rpc.PurgeQuery{Node: l.c.id, Epoch: l.cluster.Epoch, Jobs: jobs}
	l.mu.Unlock()
	return conn.PurgedJobs(ctx, q)
}
