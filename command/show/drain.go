package show

import (
	"time"

	"cube/api"
	"cube/command/cli"
)

// DrainText returns a one-line summary of the drain.
func DrainText(d *api.Drain, now time.Time) string {
	text := ""
	switch {
	case d == nil:
		return "not draining"
	case !d.Active():
		text = "drained " + (cli.Format{Now: now}).Ago(d.EndedAt)
	case d.Stage == api.DrainForced:
		text = "draining, deadline reached, stopping the remaining instances"
	default:
		text = "draining, " + cli.Duration(d.Deadline.Sub(now)) + " left"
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
