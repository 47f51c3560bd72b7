package wait

import (
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

// noteReleases says when the release steps for the version being deployed start and succeed.
func (m *runMonitor) noteReleases(c *runCondition) {
	if c.status == nil || (c.unchanged && !c.deploying()) {
		return
	}
	for _, r := range c.status.Releases {
		text := show.UnplacedRelease(&r)
		switch {
		case r.Status == api.OneOffComplete:
			text = fmt.Sprintf("The release step of %s succeeded", r.Task)
		case r.Allocation != nil:
			text = fmt.Sprintf("Running the release step of %s. To follow it: cube task logs -f %s", r.Task,
				m.HintName(r.Job))
		}
		if text != "" && r.Version == c.version && r.Status != api.OneOffFailed && !m.printed[text] {
			m.printed[text] = true
			m.screen.log(false, cli.Printable(text))
		}
	}
}
