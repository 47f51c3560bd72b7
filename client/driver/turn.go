package driver

import "context"

// Turn lets the client pace and watch the part of a start that keeps the machine busy. During its turn, a driver needs
// no timeout: the client cancels a start that it gives up. The turn ends when Start returns.
type Turn interface {
	// Take waits until the machine has room for another start. It does nothing during the turn.
	Take(ctx context.Context) error
	// Release ends the turn early, for example before a download. It does nothing outside a turn.
	Release()
	// Commit announces a request that will run the program even if it is canceled. The driver must not send it after
	// an error. Otherwise, the client waits for the result before it reports that the instance has stopped.
	Commit(ctx context.Context) error
}

// Turn returns the Pacing, or a Turn that never waits if there is none.
func (c *Config) Turn() Turn {
	if c.Pacing == nil {
		return unpaced{}
	}
	return c.Pacing
}

type unpaced struct{}

func (unpaced) Take(ctx context.Context) error   { return ctx.Err() }
func (unpaced) Release()                         {}
func (unpaced) Commit(ctx context.Context) error { return ctx.Err() }
