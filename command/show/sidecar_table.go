package show

import (
	"strconv"

	"cube/api"
	"cube/command/cli"
)

// Parts prints an instance's sidecars and hooks.
func Parts(s *cli.Session, f cli.Format, parts []api.PartStatus) {
	if len(parts) == 0 {
		return
	}
	s.Section("Sidecars and hooks")
	t := cli.NewTable("Name", "Kind", "Status", "Restarts", "Started", "Last Exit", "Message")
	t.ColorColumn(2, s.Style.State)
	for _, p := range parts {
		status, exit := p.Phase.String(), ""
		neverTried := p.StartedAt.IsZero() && p.Restarts == 0
		if p.Phase == api.PhasePending && neverTried {
			status = "waiting" // an earlier hook hasn't finished yet
		}
		if p.ExitCode != nil {
			exit = api.ExitText(*p.ExitCode, p.Signal)
			if p.OOM {
				exit += ", out of memory"
			}
		}
		t.Add(p.Name, string(p.Kind), status, strconv.Itoa(p.Restarts), f.Ago(p.StartedAt), exit, p.Message)
	}
	s.Print(t.Render(s.Style, 0)) // don't truncate error messages
}
