package wait

import (
	"context"
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
	"cube/internal/lib/signal"
)

// ForRebalance displays rebalance progress until all moves have finished.
func ForRebalance(ctx context.Context, s *cli.Session, cluster api.Cluster, started *api.RebalanceStatus) error {
	ctx, stop := s.Interrupt(ctx)
	defer stop()
	m := NewMonitor(s, cluster, cli.TimeoutFlag{}, false)
	m.screen.log(true, cli.Printable(show.RebalanceText(started, s.Now())))
	defer m.screen.finish()
	last, offline := "", false
	var index uint64
	for {
		status, meta, err := cluster.Rebalance(ctx, api.Query{Index: index, Wait: watchWait})
		index = meta.Index // After an error the index is 0, so the next query returns immediately.
		switch {
		case ctx.Err() != nil:
			m.screen.finish()
			m.screen.log(true,
				"Detached. To check rebalance progress, run 'cube rebalance -status'. To cancel it, run 'cube rebalance -cancel'")
			return nil
		case err != nil && !api.IsTransient(err):
			return cli.Failed(err, "reading rebalance status")
		}
		offline = m.reportConnection(offline, err)
		if err != nil {
			signal.Pause(ctx, RetryPause) // cancellation is handled in the next iteration
			continue
		}
		if !status.Active() {
			return printRebalanceResult(m, status, s.Now())
		}
		if m.screen.refreshEvery() > 0 {
			m.screen.show(moveLines(status))
		} else if text := strings.Join(moveTexts(status), ", "); text != last {
			m.screen.log(false, cli.Printable(text))
			last = text
		}
	}
}

// printRebalanceResult prints the result, including the reason for any instances that were not moved.
func printRebalanceResult(m *Monitor, status *api.RebalanceStatus, now time.Time) error {
	m.screen.finish()
	for i := range status.Moves {
		if v := &status.Moves[i]; v.Stage == api.MoveDropped {
			m.screen.log(true, cli.Printable(fmt.Sprintf("%s was not moved from %s: %s", v.Name, v.From, v.Text)))
		}
	}
	m.screen.log(true, cli.Printable(show.RebalanceText(status, now)))
	if status.Count(api.MoveDone) < len(status.Moves) {
		return cli.ExitCode(cli.ExitNotPlaced)
	}
	return nil
}

// moveLines returns a progress line for each unfinished move.
func moveLines(status *api.RebalanceStatus) []instanceLine {
	out := []instanceLine{{name: show.MovedText(status), done: true}}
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
	out := []string{show.MovedText(status)}
	for i := range status.Moves {
		if v := &status.Moves[i]; v.Stage == api.MoveActive || v.Stage == api.MoveUndone {
			out = append(out, v.Name+" "+v.Text)
		}
	}
	return out
}
