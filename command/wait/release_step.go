package wait

import (
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

// noteReleases says when the release steps for the version being deployed start and succeed.
func (m *runMonitor) noteReleases(c *runCondition) {
	if c.status == nil {
		return
	}
	if c.unchanged && !c.deploying() {
		return
	}
	for _, r := range c.status.Releases {
		if r.Version != c.version || r.Status == api.OneOffFailed {
			continue
		}
		text := show.UnplacedRelease(&r)
		switch {
		case r.Status == api.OneOffComplete:
			text = fmt.Sprintf("The release step of %s succeeded", r.Task)
		case r.Allocation != nil:
			text = fmt.Sprintf("Running the release step of %s. To follow it: cube task logs -f %s", r.Task,
				m.HintName(r.Job))
		}
		if text != "" && !m.printed[text] {
			m.printed[text] = true
			m.screen.log(false, cli.Printable(text))
		}
	}
}
