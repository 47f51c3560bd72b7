package command

import (
	"context"
	"fmt"
)

func newVersion(m *Meta) *command {
	return &command{
		meta: m, name: "version", offline: true,
		synopsis: "Print the Cube version",
		description: `
Prints the version of this binary. To see the versions of all agents, run 'cube server members'.`,
		example: "$ cube version",
		run: func(_ context.Context, s *session, _ []string) error {
			fmt.Fprintf(s.Stdout, "Cube %s\n", s.Version)
			return nil
		},
	}
}
