// Package command implements the Cube CLI. Each command has its own file and talks to the cluster through api.Cluster.
//
// A command is a cli.Command: help text, flags, and a function that makes a call and prints the result. Start with
// task_run.go. Main is the entry point, and command_list.go lists all commands. A file that declares no command is
// named after the command or the noun that it serves, such as agent_flags.go.
//
// What commands share is in four packages. Each may only import those before it:
//
//   - cli has the command type, the session, common flags, credentials, the terminal, tables and errors.
//   - show prints the API's objects.
//   - wait follows a change until it has taken effect.
//   - submit reads, builds and submits a project, with the help of packages project and compose.
//
// Tests that run whole commands or clusters stay in this package, because each such test binary links the agent.
//
// cube top requires bubbletea v2. Version 1 queries the terminal's colors in an init function, which would run for
// every command and swallow any input that the user has typed ahead.
package command
