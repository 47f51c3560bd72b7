package docker

import (
	"context"
	"errors"
	"fmt"
)

// minAPIVersion is the oldest Docker API version that the driver supports. It corresponds to Docker Engine 19.03.
const minAPIVersion = "1.40"

// negotiate performs a one-time API version negotiation with the engine. Every exported method that talks to the engine
// must call it first. The SDK's own negotiation has a data race, because some of its methods read the version before
// negotiating.
func (d *Driver) negotiate(ctx context.Context) error {
	if d.negotiated.Load() {
		return nil
	}
	callCtx, cancel := d.withTimeout(ctx)
	defer cancel()
	failed := func(err error) error {
		if ctx.Err() != nil {
			return fmt.Errorf("failed to get Docker version: %w", ctx.Err())
		}
		return errors.New(unreachable(d.engine.DaemonHost(), err))
	}
	select {
	case d.negotiating <- struct{}{}:
		defer func() { <-d.negotiating }()
	case <-callCtx.Done():
		return failed(context.Cause(callCtx))
	}
	if d.negotiated.Load() {
		return nil
	}
	ping, err := d.engine.Ping(callCtx)
	if err != nil {
		return failed(err)
	}
	d.engine.NegotiateAPIVersionPing(ping)
	d.negotiated.Store(true)
	return nil
}
