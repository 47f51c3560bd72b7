package command

import (
	"fmt"
	"time"

	"cube/api"
)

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

func movedText(status *api.RebalanceStatus) string {
	return fmt.Sprintf("%d of %s moved", status.Count(api.MoveDone), countOf(len(status.Moves), "instance"))
}
