package docker

import (
	"context"
	"errors"
	"fmt"
)

// minAPIVersion is the oldest Docker API version that the driver supports. It corresponds to Docker Engine 19.03.
const minAPIVersion = "1.40"

// negotiate performs the first API version negotiation with the engine. Every exported method that talks to the engine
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
		return errors.New(unreachable(d.engine().DaemonHost(), err))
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
	ping, err := d.engine().Ping(callCtx)
	if err != nil {
		return failed(err)
	}
	d.engine().NegotiateAPIVersionPing(ping)
	d.offered = ping.APIVersion
	d.negotiated.Store(true)
	return nil
}

// engine returns the SDK's client. Don't keep it, because followUpgrade replaces it.
func (d *Driver) engine() engine { return *d.current.Load() }

// followUpgrade pings the engine. If the engine now has another version, it may refuse the API version in use. The
// driver then forgets what it knew about the engine. It also creates a new client, because the SDK never raises a
// client's version.
func (d *Driver) followUpgrade(ctx context.Context) error {
	ping, err := d.engine().Ping(ctx)
	if err != nil {
		return err
	}
	select {
	case d.negotiating <- struct{}{}:
		defer func() { <-d.negotiating }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if ping.APIVersion == d.offered {
		return nil
	}
	next, err := dial()
	if err != nil {
		return err
	}
	next.NegotiateAPIVersionPing(ping)
	d.log.Info("Docker has another API version now", "before", d.offered, "now", ping.APIVersion)
	d.offered = ping.APIVersion
	d.network.noMount.Store(false)
	previous := *d.current.Swap(&next)
	return previous.Close() // Requests in flight continue.
}
