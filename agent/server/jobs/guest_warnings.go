package jobs

import (
	"fmt"
	"slices"

	"cube/api"
)

// guestWarnings finds the virtual machines that would count as healthy while they boot, or even if they never do.
func guestWarnings(jobs []*api.Job) (warnings []string) {
	reachesGuest := func(c api.Check) bool { return c.Type != api.CheckTCP }
	for _, j := range jobs {
		for _, t := range j.Tasks {
			if api.TraitsOf(t.Driver).Guest && len(t.Ports) > 0 && !slices.ContainsFunc(t.Checks, reachesGuest) {
				warnings = append(warnings, fmt.Sprintf("Task %s counts as healthy even if its guest doesn't boot, "+
					"because QEMU accepts TCP connections itself. Add an http check.", t.Name))
			}
		}
	}
	return warnings
}
