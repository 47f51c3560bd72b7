package command

import (
	"context"
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func showRebalance(ctx context.Context, s *cli.Session, cluster api.Cluster, read *cli.ReadFlags) error {
	status, err := cli.Query(ctx, s, read, cluster.Rebalance)
	if err != nil {
		return cli.Failed(err, "reading rebalance status")
	}
	if done, err := read.Emit(s, status); done || err != nil {
		return err
	}
	s.Print(cli.Printable(show.RebalanceText(status, s.Now())) + "\n")
	if len(status.Moves) == 0 {
		return nil
	}
	s.Section("Moves")
	t := cli.NewTable("Instance", "From", "To", "Gain", "Stage", "Message")
	t.Blank = "-"
	for i := range status.Moves {
		m := &status.Moves[i]
		t.Add(m.Name, m.From, m.To, fmt.Sprintf("%.1f", m.Gain), string(m.Stage), m.Text)
	}
	s.PrintTable(cli.Format{}, t)
	return nil
}

func cancelRebalance(ctx context.Context, s *cli.Session, cluster api.Cluster) error {
	status, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.RebalanceStatus, error) {
		return cluster.CancelRebalance(ctx, w)
	})
	if err != nil {
		return cli.Failed(err, "cancelling the rebalance")
	}
	s.Print(cli.Printable(show.RebalanceText(status, s.Now())) + "\n")
	return nil
}
