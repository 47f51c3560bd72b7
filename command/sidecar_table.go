package command

import (
	"strconv"

	"cube/api"
)

// printParts prints an instance's sidecars and hooks.
func printParts(s *session, f format, parts []api.PartStatus) {
	if len(parts) == 0 {
		return
	}
	s.section("Sidecars and hooks")
	t := newTable("Name", "Kind", "Status", "Restarts", "Started", "Last Exit", "Message")
	t.colorColumn(2, s.style.state)
	for _, p := range parts {
		status, exit := p.Phase.String(), ""
		if p.StartedAt.IsZero() && p.Phase == api.PhasePending && p.Restarts == 0 {
			status = "waiting" // an earlier hook hasn't finished yet
		}
		if p.ExitCode != nil {
			exit = api.ExitText(*p.ExitCode, p.Signal)
			if p.OOM {
				exit += ", out of memory"
			}
		}
		t.add(p.Name, string(p.Kind), status, strconv.Itoa(p.Restarts), f.ago(p.StartedAt), exit, p.Message)
	}
	s.print(t.render(s.style, 0)) // don't truncate error messages
}
