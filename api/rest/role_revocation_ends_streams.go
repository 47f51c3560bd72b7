package rest

import (
	"context"
	"io"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

// watchAfter is how long a request runs before the server starts watching the caller's grants. Most requests finish
// much sooner.
const watchAfter = 250 * time.Millisecond

// cancelWhenRoleEnds cancels a request if the caller loses any of the permissions in p, which holds the permissions it
// had when the request started. The function returns early if ctx is done.
func cancelWhenRoleEnds(ctx context.Context, cancel context.CancelCauseFunc, a Authority, caller api.Caller,
	p *api.Permissions) {
	defer cancel(api.Errorf(api.CodeRoleEnded, "a role granted to %s was revoked or has expired", p.Who))
	for {
		changed := a.GrantsChanged()
		current := a.Permissions(caller)
		if !current.Includes(p.Grants) || !signal.Wait(ctx, changed, current.NextExpiry()) {
			return
		}
	}
}

// revocableBody is a request body that fails once the request is canceled. Otherwise, a caller could keep an upload
// open and finish it long after losing permission.
type revocableBody struct {
	io.ReadCloser
	ctx context.Context
}

func (b revocableBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if cause := context.Cause(b.ctx); cause != nil {
		return 0, cause
	}
	return n, err
}
