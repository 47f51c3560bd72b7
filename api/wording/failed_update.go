package wording

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
	"cube/api/reason"
)

// FailedUpdate describes a version that did not go live. rolledBackTo is 0 if the job still has that version.
func FailedUpdate(version, rolledBackTo uint64, at time.Time, why api.Reason) *api.FailedUpdate {
	summary := updateName(version) + " failed"
	switch {
	case reason.Has(why, reason.RunFailed):
		summary = fmt.Sprintf("%s was rolled back to version %d", updateName(version), rolledBackTo)
	case rolledBackTo != 0:
		summary += fmt.Sprintf(" and was rolled back to version %d", rolledBackTo)
	}
	return &api.FailedUpdate{Version: version, RolledBackTo: rolledBackTo, At: at, Summary: summary,
		Reason: "Cause: " + strings.TrimSuffix(Reason(why), ".") + "."}
}
