package jobs

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"cube/api"
)

// guestWarnings finds the virtual machines that would count as healthy while they boot, or even if they never do,
// those that would lose their disks, and the templates that their guests can't see.
func guestWarnings(jobs []*api.Job) (warnings []string) {
	reachesGuest := func(c api.Check) bool { return c.Type != api.CheckTCP }
	for _, j := range jobs {
		for _, t := range j.Tasks {
			if !api.TraitsOf(t.Driver).Guest {
				continue
			}
			if api.QEMUOptionsOf(t.Config).Volume == "" && !j.Type.Completes() {
				warnings = append(warnings, fmt.Sprintf("Task %s loses all changes to its disk when it restarts. "+
					"To keep them, add a volume block and set volume in its config block.", t.Name))
			}
			for _, tmpl := range t.Templates {
				to := path.Clean(tmpl.Destination)
				if !strings.HasPrefix(to, "/cloud-init/") && !strings.HasPrefix(to, "/secrets/") {
					warnings = append(warnings, fmt.Sprintf("The guest of task %s can't see the template %q. "+
						"Use a destination in /cloud-init, and read it from the CIDATA disk.", t.Name, to))
				}
			}
			if len(t.Ports) > 0 && !slices.ContainsFunc(t.Checks, reachesGuest) {
				warnings = append(warnings, fmt.Sprintf("Task %s counts as healthy even if its guest doesn't boot, "+
					"because QEMU accepts TCP connections itself. Add an http check.", t.Name))
			}
		}
	}
	return warnings
}
