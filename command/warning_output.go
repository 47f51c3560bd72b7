package command

import (
	"fmt"

	"cube/api"
)

func (s *session) printWarnings(warnings []api.Problem) {
	for _, w := range warnings {
		fmt.Fprintf(s.Stderr, "Warning: %s\n", printable(w.Line()))
	}
}
