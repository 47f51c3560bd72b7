package command

import (
	"slices"
	"strings"

	"cube/command/cli"
)

// commandLine is the result of splitting the program's arguments into a command, its arguments and the global flags.
type commandLine struct {
	name      string   // full name of the command, or the first word if there is no such command; may be empty
	args      []string // everything after the name
	misplaced string   // an unknown flag that precedes the command name

	help, version      bool
	install, uninstall bool // -autocomplete-install and -autocomplete-uninstall
}

// parseCommandLine finds the command that args refer to. Flags after "--" are left to the command.
func parseCommandLine(commands map[string]cli.Runner, args []string) (line commandLine) {
	for i, arg := range args {
		if arg == "--" {
			return line
		}
		if line.setFlag(arg) {
			continue
		}
		if line.name != "" || arg == "" {
			continue
		}
		switch {
		case strings.HasPrefix(arg, "-"):
			line.misplaced = arg
		case strings.Contains(arg, " "):
			return line // Each word of a command name must be a separate argument.
		default:
			end := i + nameLength(commands, args[i:])
			line.name = strings.Join(args[i:end], " ")
			line.args = args[end:]
		}
	}
	return line
}

// setFlag records arg and returns true if arg is a global flag.
func (l *commandLine) setFlag(arg string) bool {
	switch {
	case arg == "-h", arg == "-help", arg == "--help":
		l.help = true
	case arg == "-autocomplete-install", arg == "--autocomplete-install":
		l.install = true
	case arg == "-autocomplete-uninstall", arg == "--autocomplete-uninstall":
		l.uninstall = true
	case l.name == "" && slices.Contains([]string{"-v", "-version", "--version"}, arg):
		l.version = true // If these flags follow the command name, they are passed to the command.
	default:
		return false
	}
	return true
}

// nameLength returns the number of leading words that make up a command name. The first word is always included.
func nameLength(commands map[string]cli.Runner, words []string) int {
	n := 1
	for n < len(words) {
		longerName := strings.Join(words[:n+1], " ")
		if strings.Contains(words[n], " ") || commands[longerName] == nil {
			break
		}
		n++
	}
	return n
}
