package command

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/agext/levenshtein"
)

// unknownCommand reports args[0] as an unknown command and suggests an alternative from the known subcommands. The
// parent argument is the parent command's name with a trailing space, or "" at the top level.
func unknownCommand(m *Meta, parent string, args, known []string) {
	fmt.Fprintf(m.Stderr, "Error: unknown command 'cube %s%s'", parent, printable(args[0]))
	if near := suggest(m.commands(), parent, args, known); near != "" {
		fmt.Fprintf(m.Stderr, ". Did you mean 'cube %s'?", near)
	}
	fmt.Fprintf(m.Stderr, "\nFor help, run 'cube %s-h'\n", parent)
}

// foreignGroups maps Nomad's command groups to their Cube equivalents.
var foreignGroups = map[string]string{"job": "task", "allocation": "alloc", "evaluation": "eval", "client": "node"}

// foreignCommands maps Compose and Nomad commands to their Cube equivalents. Single-word keys also match after "cube
// task".
var foreignCommands = map[string]string{
	"up": "task run", "create": "task run", "start": "task run", "apply": "task run", "deploy": "task run",
	"down": "task stop", "kill": "task stop", "rm": "task stop", "delete": "task stop",
	"ps": "task status", "ls": "task status", "list": "task status", "describe": "task status",
	"allocs": "task status", "config": "task validate", "rollback": "task revert", "undo": "task revert",
	"deployments": "deployment list", "monitor": "events",
	"alloc list": "task status", "alloc ls": "task status", "alloc exec": "task exec", "alloc restart": "task restart",
	"deployment ls": "deployment list", "deployment unblock": "deployment resume",
	"eval list": "eval status", "eval ls": "eval status",
	"node list": "node status", "node ls": "node status", "node inspect": "node status",
	"node rm": "node remove", "node delete": "node remove", "node purge": "node remove",
	"server list": "server members", "server ls": "server members", "server status": "server members",
	"volume ls": "volume list", "volume inspect": "volume status", "volume rm": "volume delete",
}

// suggest returns the command that the user probably meant. It recognizes commands from other tools, subcommands typed
// without their parent, and typos.
func suggest(commands map[string]runner, parent string, args, known []string) string {
	word := args[0]
	if noun := foreignGroups[word]; noun != "" && parent == "" {
		if len(args) == 1 || strings.HasPrefix(args[1], "-") {
			return noun
		}
		if verb := noun + " " + args[1]; commands[verb] != nil {
			return verb
		}
		return cmp.Or(foreignCommand(noun+" ", args[1]), noun)
	}
	if verb := foreignCommand(parent, word); verb != "" {
		return verb
	}
	for _, name := range sortedKeys(commands) {
		if parent == "" && strings.HasSuffix(name, " "+word) {
			return name
		}
	}
	if near := nearest(word, known); near != "" {
		return parent + near
	}
	return ""
}

// foreignCommand returns the Cube equivalent of another tool's command, or "" if there is none.
func foreignCommand(parent, verb string) string {
	if parent == "task " {
		parent = ""
	}
	return foreignCommands[parent+verb]
}

// nearest returns the candidate most similar to the given word, or "" if there is no close match.
func nearest(word string, candidates []string) string {
	best, bestDistance := "", len(word)/3+2
	for _, c := range candidates {
		if d := levenshtein.Distance(word, c, nil); d < bestDistance {
			best, bestDistance = c, d
		}
	}
	return best
}
