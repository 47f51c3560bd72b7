package command

import (
	"time"

	"cube/api"
)

// drainText returns a one-line summary of the drain.
func drainText(d *api.Drain, now time.Time) string {
	text := ""
	switch {
	case d == nil:
		return "not draining"
	case !d.Active():
		text = "drained " + (format{now: now}).ago(d.EndedAt)
	case d.Stage == api.DrainForced:
		text = "draining, deadline reached, stopping the remaining instances"
	default:
		text = "draining, " + duration(d.Deadline.Sub(now)) + " left"
	}
	if d.Reboot {
		text += ", for a reboot"
	}
	if d.By != "" {
		text += ", by " + d.By
	}
	if d.Message != "" {
		text += ": " + d.Message
	}
	return text
}
