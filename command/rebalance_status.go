package command

import (
	"context"
	"fmt"

	"cube/api"
)

func showRebalance(ctx context.Context, s *session, cluster api.Cluster, read *readFlags) error {
	status, err := query(ctx, s, read, cluster.Rebalance)
	if err != nil {
		return failed(err, "reading rebalance status")
	}
	if done, err := read.emit(s, status); done || err != nil {
		return err
	}
	s.print(printable(rebalanceText(status, s.Now())) + "\n")
	if len(status.Moves) == 0 {
		return nil
	}
	s.section("Moves")
	t := newTable("Instance", "From", "To", "Gain", "Stage", "Message")
	t.blank = "-"
	for i := range status.Moves {
		m := &status.Moves[i]
		t.add(m.Name, m.From, m.To, fmt.Sprintf("%.1f", m.Gain), string(m.Stage), m.Text)
	}
	s.printTable(format{}, t)
	return nil
}

func cancelRebalance(ctx context.Context, s *session, cluster api.Cluster) error {
	status, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.RebalanceStatus, error) {
		return cluster.CancelRebalance(ctx, w)
	})
	if err != nil {
		return failed(err, "cancelling the rebalance")
	}
	s.print(printable(rebalanceText(status, s.Now())) + "\n")
	return nil
}
