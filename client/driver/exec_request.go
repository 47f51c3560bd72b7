package driver

import (
	"io"
	"syscall"

	"cube/api"
)

// Exit codes for commands that could not be started. Shells use the same codes.
const (
	ExecNotRunnable = 126 // not executable, or permission denied
	ExecNotFound    = 127 // command not found
)

// EndOfInput is the terminal's end-of-file character (Ctrl-D).
const EndOfInput = 0x04

// ExecRequest describes a command to run in an instance, with the instance's environment and user. The command does not
// run in a shell.
//
// Reads and writes on the streams must return when Exec's context is done.
type ExecRequest struct {
	Command []string          // program and arguments; the program is looked up in the instance's PATH
	Env     map[string]string // merged into the instance's environment, overriding existing values
	WorkDir string            // "" for the instance's working directory
	User    string            // "" for the instance's user; only containers can have another one
	AsArgs  bool              // only for a Console; see api.ExecRequest
	// TTY runs the command in a terminal. All output then goes to Stdout.
	TTY  bool
	Size api.WindowSize // initial size of the terminal; zero if unknown

	// Stdin is optional. When it reaches EOF, the command's input is closed. Exec closes Stdin when the command exits.
	Stdin          io.ReadCloser
	Stdout, Stderr io.Writer // nil discards the output

	Resize  <-chan api.WindowSize // new terminal sizes; can be nil
	Signals <-chan syscall.Signal // signals to send to the command and its child processes; can be nil

	// Launching is optional. A driver that may need long to launch the command calls it first, and then calls the
	// result soon after the command has begun.
	Launching func() (launched func())
}
