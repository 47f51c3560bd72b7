package link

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

// FetchSecrets asks the current server for an allocation's secrets.
func (l *Link) FetchSecrets(ctx context.Context, id api.ID) (*rpc.SecretAnswer, error) {
	conn, ok := l.Current()
	if !ok {
		return nil, errNotConnected
	}
	l.mu.Lock()
	q := &rpc.SecretQuery{Node: l.cfg.NodeID, Allocation: id, Epoch: l.cluster.Epoch,
		Index: max(l.cluster.Index, l.pollIndex)}
	l.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, secretQueryTimeout)
	defer cancel()
	return conn.AllocationSecrets(ctx, q)
}

// NeededImages asks the current server which of the images a job version still uses.
func (l *Link) NeededImages(ctx context.Context, images []string) (*rpc.ImageAnswer, error) {
	conn, ok := l.Current()
	if !ok {
		return nil, api.Errorf(api.CodeUnavailable, "not connected to a server")
	}
	l.mu.Lock()
	q := &rpc.ImageQuery{Node: l.cfg.NodeID, Epoch: l.cluster.Epoch, Index: max(l.cluster.Index, l.pollIndex),
		Images: images}
	l.mu.Unlock()
	return conn.NeededImages(ctx, q)
}

// PurgedJobs asks the current server which of the jobs have been purged.
func (l *Link) PurgedJobs(ctx context.Context, jobs []string) (*rpc.PurgeAnswer, error) {
	conn, ok := l.Current()
	if !ok {
		return nil, errNotConnected
	}
	l.mu.Lock()
	q := &rpc.PurgeQuery{Node: l.cfg.NodeID, Epoch: l.cluster.Epoch, Jobs: jobs}
	l.mu.Unlock()
	return conn.PurgedJobs(ctx, q)
}
