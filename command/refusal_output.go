package command

import "cube/api"

func printRefusals(s *session, refusals []api.RefusalView) {
	if len(refusals) > 0 {
		s.section("Failed connections")
	}
	for _, r := range refusals {
		s.print(printable(r.String()) + "\n")
	}
}
