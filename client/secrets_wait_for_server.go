package client

import (
	"context"
	"errors"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

// secretQueryTimeout is longer than the maximum time a server waits for its state to catch up.
const secretQueryTimeout = 10 * time.Second

// cachedSecrets is a server's response, together with the job version for which it was requested.
type cachedSecrets struct {
	*api.SecretAnswer
	version uint64
	// previous is only used for redaction. A program may still print the old value after a rotation.
	previous *api.SecretAnswer
}

// awaitSecrets returns the allocation's decrypted values. It blocks until a server can provide them, so that an outage
// doesn't use up the instance's restart attempts.
func (c *Client) awaitSecrets(ctx context.Context, r *startRequest) (*api.SecretAnswer, error) {
	var previous *api.SecretAnswer
	if cached := r.inputs.secrets.Load(); cached != nil {
		if cached.version == r.main.Version {
			return cached.SecretAnswer, nil
		}
		previous = cached.SecretAnswer
	}
	for failures := 0; ; failures++ {
		answer, err := c.fetchSecrets(ctx, r.main.ID)
		if err == nil {
			r.inputs.secrets.Store(&cachedSecrets{answer, r.main.Version, previous})
			return answer, nil
		}
		switch api.CodeOf(err) {
		case api.CodeNotFound, api.CodeConflict, api.CodeTooLarge:
			return nil, err
		}
		if failures == 0 && ctx.Err() == nil {
			c.logWaitingForSecrets(r.main, err)
			r.progress(api.NewReason(api.ReasonAwaitSecrets))
		}
		if !signal.Pause(ctx, retryDelay(failures)) {
			return nil, ctx.Err()
		}
	}
}

var errNotConnected = errors.New("not connected to a server")

func (c *Client) logWaitingForSecrets(a *allocation, cause error) {
	c.log.Warn("waiting for a server to provide secrets", "instance", api.InstanceName(a.Job, a.Task, a.Slot),
		"reason", cause)
}

func (c *Client) fetchSecrets(ctx context.Context, id api.ID) (*api.SecretAnswer, error) {
	conn, ok := c.Current()
	if !ok {
		return nil, errNotConnected
	}
	c.link.mu.Lock()
	q := &api.SecretQuery{Node: c.id, Allocation: id, Epoch: c.link.cluster.Epoch,
		Index: max(c.link.cluster.Index, c.link.pollIndex)}
	c.link.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, secretQueryTimeout)
	defer cancel()
	return conn.AllocationSecrets(ctx, q)
}
