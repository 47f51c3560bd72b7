package show

import (
	"fmt"
	"time"

	"cube/api"
	"cube/command/cli"
)

// RebalanceText returns a one-line summary of the rebalance.
func RebalanceText(status *api.RebalanceStatus, now time.Time) string {
	if status.Stage == "" {
		return "No rebalance has been run yet"
	}
	text := "Rebalance"
	if status.By != "" {
		text += " by " + status.By
	}
	text += ": " + MovedText(status)
	if n := status.Count(api.MoveDropped); n > 0 {
		text += fmt.Sprintf(", %d not moved", n)
	}
	switch {
	case status.Active() && status.Stage == api.RebalanceCancelled:
		return text + ", cancelled; moves in progress will finish"
	case status.Active() && status.Budget.Per > 0:
		return text + fmt.Sprintf("; at most %d in %s", status.Budget.MaxMoves, cli.Duration(status.Budget.Per))
	case status.Active():
		return text + fmt.Sprintf("; %d at a time", status.Budget.MaxMoves)
	case status.Stage == api.RebalanceCancelled:
		text += "; cancelled"
	}
	text += ", in " + cli.Duration(status.EndedAt.Sub(status.StartedAt))
	if now.Sub(status.EndedAt).Abs() < time.Second {
		return text
	}
	return text + ", " + (cli.Format{Now: now}).Ago(status.EndedAt)
}

// MovedText returns a text such as "2 of 5 instances moved".
func MovedText(status *api.RebalanceStatus) string {
	return fmt.Sprintf("%d of %s moved", status.Count(api.MoveDone), cli.CountOf(len(status.Moves), "instance"))
}
