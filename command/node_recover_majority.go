package command

import (
	"context"
	"time"

	"cube/api"
	"cube/command/cli"
	"cube/internal/lib/signal"
)

// regainLeader lets the last server go on alone, if the cluster has no leader. The user has to say in advance that
// all other servers are off.
func regainLeader(ctx context.Context, s *cli.Session, c api.Cluster) error {
	if _, err := c.Health(ctx); api.CodeOf(err) != api.CodeNoLeader { // The next request reports any other error.
		return nil
	}
	err := c.ContinueAlone(ctx, s.WriteMeta())
	if api.CodeOf(err) == api.CodeConflict { // The servers are only electing.
		return nil
	} else if err != nil {
		return err
	}
	s.Print("This server now goes on alone\n")
	return takeOver(ctx, s, c)
}

// takeOver ends the hold of a server that goes on alone, and gives it the DNS records.
func takeOver(ctx context.Context, s *cli.Session, c api.Cluster) error {
	if err := awaitRestart(ctx, c); err != nil {
		return err
	}
	if err := (&resumption{yes: true}).run(ctx, s, c); err != nil {
		return err
	}
	settings, _, err := c.Settings(ctx, api.Query{})
	if err != nil {
		return err
	}
	for _, provider := range settings.ACME.DNS {
		for _, name := range provider.EdgeNames {
			if _, err := c.AdoptEdgeName(ctx, api.EdgeName{Name: name}, s.WriteMeta()); err != nil {
				s.PrintWarnings([]api.Problem{{Summary: "DNS still leads to the lost machines", Reason: err.Error() + ".",
					Hint: "Run 'cube route adopt " + name + "'."}})
			}
		}
	}
	return nil
}

// awaitRestart waits until the server's agent is back, and leads.
func awaitRestart(ctx context.Context, c api.Cluster) error {
	giveUp := time.Now().Add(2 * time.Minute)
	for signal.Pause(ctx, 200*time.Millisecond) {
		if _, err := c.Health(ctx); err == nil || time.Now().After(giveUp) {
			return err
		}
	}
	return ctx.Err()
}
