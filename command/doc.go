// Package command implements the Cube CLI. Each command has its own file and talks to the cluster through api.Cluster.
//
// A command consists of help text, flags and a run function. command.Execute prints any error that the function returns and
// sets the exit code. Commands only access the clock and the terminal through Meta, so tests can run them against an
// in-memory cluster.
//
// cube top requires bubbletea v2. Version 1 queries the terminal's colors in an init function, which would run for
// every command and swallow any input that the user has typed ahead.
package command
