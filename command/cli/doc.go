// Package cli is the kit that all commands share. It owns the life of one invocation: it parses the flags, chooses the
// namespace and the credentials, retries calls, and turns an error into a message and an exit code. It also has the
// basics of output, such as tables, colors and the escaping of untrusted text.
//
// Start with Command.Execute in command.go, and then read Session. Commands only reach the clock, the terminal and the
// cluster through Meta, so tests can run them against an in-memory cluster.
package cli
