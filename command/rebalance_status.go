package command

import (
	"context"
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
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

// followRebalance displays rebalance progress until all moves have finished.
func followRebalance(ctx context.Context, s *session, cluster api.Cluster, started *api.RebalanceStatus) error {
	ctx, stop := s.Interrupt(ctx)
	defer stop()
	m := newMonitor(s, cluster, timeoutFlag{}, false)
	m.screen.log(true, printable(rebalanceText(started, s.Now())))
	last, offline := "", false
	for index := uint64(0); ; {
		status, meta, err := cluster.Rebalance(ctx, api.Query{Index: index, Wait: watchWait})
		index = meta.Index // After an error the index is 0, so the next query returns immediately.
		switch {
		case ctx.Err() != nil:
			m.screen.finish()
			m.screen.log(true,
				"Detached. To check rebalance progress, run 'cube rebalance -status'. To cancel it, run 'cube rebalance -cancel'")
			return nil
		case err != nil && !api.IsTransient(err):
			return failed(err, "reading rebalance status")
		}
		offline = m.reportConnection(offline, err)
		if err != nil {
			signal.Pause(ctx, retryPause) // cancellation is handled in the next iteration
			continue
		}
		if !status.Active() {
			return printRebalanceResult(m, status, s.Now())
		}
		if m.screen.refreshEvery() > 0 {
			m.screen.show(moveLines(status))
		} else if text := strings.Join(moveTexts(status), ", "); text != last {
			m.screen.log(false, printable(text))
			last = text
		}
	}
}

// printRebalanceResult prints the result, including the reason for any instances that were not moved.
func printRebalanceResult(m *monitor, status *api.RebalanceStatus, now time.Time) error {
	m.screen.finish()
	for i := range status.Moves {
		if v := &status.Moves[i]; v.Stage == api.MoveDropped {
			m.screen.log(true, printable(fmt.Sprintf("%s was not moved from %s: %s", v.Name, v.From, v.Text)))
		}
	}
	m.screen.log(true, printable(rebalanceText(status, now)))
	if status.Count(api.MoveDone) < len(status.Moves) {
		return exitCode(exitNotPlaced)
	}
	return nil
}

// moveLines returns a progress line for each unfinished move.
func moveLines(status *api.RebalanceStatus) []instanceLine {
	out := []instanceLine{{name: movedText(status), done: true}}
	for i := range status.Moves {
		if v := &status.Moves[i]; !v.Stage.Terminal() {
			out = append(out, instanceLine{name: v.Name, id: v.Allocation, node: v.To, phase: v.Phase.String(),
				note: v.Text})
		}
	}
	return out
}

// moveTexts describes the progress of the moves.
func moveTexts(status *api.RebalanceStatus) []string {
	out := []string{movedText(status)}
	for i := range status.Moves {
		if v := &status.Moves[i]; v.Stage == api.MoveActive || v.Stage == api.MoveUndone {
			out = append(out, v.Name+" "+v.Text)
		}
	}
	return out
}

func movedText(status *api.RebalanceStatus) string {
	return fmt.Sprintf("%d of %s moved", status.Count(api.MoveDone), countOf(len(status.Moves), "instance"))
}

// rebalanceText returns a one-line summary of the rebalance.
func rebalanceText(status *api.RebalanceStatus, now time.Time) string {
	if status.Stage == "" {
		return "No rebalance has been run yet"
	}
	text := "Rebalance"
	if status.By != "" {
		text += " by " + status.By
	}
	text += ": " + movedText(status)
	if n := status.Count(api.MoveDropped); n > 0 {
		text += fmt.Sprintf(", %d not moved", n)
	}
	switch {
	case status.Active() && status.Stage == api.RebalanceCancelled:
		return text + ", cancelled; moves in progress will finish"
	case status.Active() && status.Budget.Per > 0:
		return text + fmt.Sprintf("; at most %d in %s", status.Budget.MaxMoves, duration(status.Budget.Per))
	case status.Active():
		return text + fmt.Sprintf("; %d at a time", status.Budget.MaxMoves)
	case status.Stage == api.RebalanceCancelled:
		text += "; cancelled"
	}
	text += ", in " + duration(status.EndedAt.Sub(status.StartedAt))
	if now.Sub(status.EndedAt).Abs() < time.Second {
		return text
	}
	return text + ", " + (format{now: now}).ago(status.EndedAt)
}
