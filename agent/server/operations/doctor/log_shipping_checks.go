package doctor

import (
	"time"

	"cube/api/brief"
)

// recentLogLoss is how long the doctor keeps reporting lost logs. It is long enough that a daily run never misses a
// loss.
const recentLogLoss = 24 * time.Hour

func checkLogShipping(f *Facts, found *findings) {
	failing := warning("Logs are not being shipped",
		"Nodes keep only recent logs, so lines will be lost if this continues.",
		"Check the receiver and the logs block in the node's configuration.")
	lost := warning("Some logs were not shipped",
		"The lines were rejected by the receiver, or were deleted before they could be sent.",
		`Search the agent's log for "some logs were not shipped", and check the receiver's limits.`)
	for _, m := range responding(f.Nodes) {
		s := m.Facts.LogShipping
		if s == nil {
			continue
		}
		if s.Error != "" {
			found.add(failing, m.Name, "%s has been failing for %s: %s", s.To, brief.Duration(s.FailingFor), s.Error)
		}
		if s.Gaps+s.RejectedLines > 0 && s.SinceLoss < recentLogLoss {
			found.add(lost, m.Name, "gaps: %d, rejected lines: %d, most recently %s ago", s.Gaps, s.RejectedLines,
				brief.Duration(s.SinceLoss))
		}
	}
}
