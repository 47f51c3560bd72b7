//go:build !linux

package command

import (
	"context"
	"errors"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

// addAgentCommands replaces the Linux-only commands with stubs that return a descriptive error.
func addAgentCommands(m *cli.Meta) {
	m.Agent = func(m *cli.Meta) cli.Runner { return unsupportedAgent{m} }
	m.Recover = func(string) (string, error) {
		return "", errors.New("servers only run on Linux. Run this command on the server's machine")
	}
	m.TakeOver = func(context.Context, string, api.Consent) (string, error) {
		return "", errors.New("agents only run on Linux. Run this command on the copy")
	}
}

// unsupportedAgent is a stub for 'cube agent'. It ignores all flags so that users don't get an unknown flag error.
type unsupportedAgent struct{ meta *cli.Meta }

func (unsupportedAgent) Summary() string { return "Run a server, a client or both (Linux only)" }

func (unsupportedAgent) Help() string {
	return "Agents only run on Linux. Start one on a Linux machine or VM, and connect to it with 'cube login'."
}

func (a unsupportedAgent) Execute([]string) int {
	fmt.Fprintln(a.meta.Stderr, "Error: "+a.Help())
	return cli.ExitError
}
