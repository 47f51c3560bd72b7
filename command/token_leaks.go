package command

import (
	"fmt"
	"slices"
	"strings"

	"cube/internal/protocol/identity"
)

// rejectTokenArguments prints an error and returns true if the command line contains a token.
func (m *Meta) rejectTokenArguments(args []string) bool {
	found := slices.ContainsFunc(args, identity.ContainsToken)
	if found {
		fmt.Fprintln(m.Stderr, "Error: tokens are not allowed in arguments, because other users can see them: use CUBE_TOKEN or CUBE_TOKEN_FILE")
	}
	return found
}

// warnAboutTokens prints a warning for each line of a task file that contains a token.
func (m *Meta) warnAboutTokens(name string, source []byte) {
	for i, line := range strings.Split(string(source), "\n") {
		if identity.ContainsToken(line) {
			fmt.Fprintf(m.Stderr, "Warning: %s:%d: anyone who can view this job can read this Cube token: use a secret instead\n", printable(name), i+1)
		}
	}
}
