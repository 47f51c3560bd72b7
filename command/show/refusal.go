package show

import (
	"cube/api"
	"cube/command/cli"
)

// Refusals prints a section with a job's failed connections, if there are any.
func Refusals(s *cli.Session, refusals []api.RefusalView) {
	if len(refusals) > 0 {
		s.Section("Failed connections")
	}
	for _, r := range refusals {
		s.Print(cli.Printable(r.String()) + "\n")
	}
}
