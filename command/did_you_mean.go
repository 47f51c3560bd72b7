package command

import (
	"cmp"
	"fmt"
	"strings"

	"cube/command/cli"
)

// unknownCommand reports args[0] as an unknown command and suggests an alternative from the known subcommands. The
// parent argument is the parent command's name with a trailing space, or "" at the top level.
func unknownCommand(m *cli.Meta, parent string, args, known []string) {
	fmt.Fprintf(m.Stderr, "Error: unknown command 'cube %s%s'", parent, cli.Printable(args[0]))
	if near := suggest(allCommands(m), parent, args, known); near != "" {
		fmt.Fprintf(m.Stderr, ". Did you mean 'cube %s'?", near)
	}
	fmt.Fprintf(m.Stderr, "\nFor help, run 'cube %s-h'\n", parent)
}

// foreignGroups maps Nomad's command groups to their Cube equivalents.
var foreignGroups = map[string]string{
	"job": "task", "allocation": "alloc", "client": "node", "var": "secret",
}

// foreignCommands maps Compose and Nomad commands to their Cube equivalents. Single-word keys also match after "cube
// task".
var foreignCommands = map[string]string{
	"up": "task run", "create": "task run", "start": "task run", "apply": "task run", "deploy": "task run",
	"down": "task stop", "kill": "task stop", "rm": "task stop", "delete": "task stop",
	"ps": "task status", "ls": "task status", "list": "task status", "describe": "task status",
	"allocs": "task status", "config": "task validate", "rollback": "task revert", "undo": "task revert",
	"copy": "cp", "scp": "cp", "sftp": "cp", "shell": "exec", "ssh": "exec", "console": "exec",
	"forward": "port-forward", "proxy": "port-forward", "tunnel": "port-forward", "port": "port-forward",
	"reset": "uninstall", "node uninstall": "uninstall", "reboot": "node drain -reboot", "revert": "task revert",
	"node reboot": "node drain -reboot",
	"deployments": "deployment list", "monitor": "events",
	"alloc list": "task status", "alloc ls": "task status", "alloc exec": "task exec", "alloc restart": "task restart",
	"deployment unblock": "deployment resume", "server status": "server members",
	"alloc logs": "logs -alloc ID", "eval": "task explain -evals", "evaluation": "task explain -evals",
	"eval status": "task explain -eval ID", "operator snapshot": "operator backup",
	"operator snapshot save": "operator backup save", "operator snapshot restore": "operator backup restore",
	"server leave": "node remove", "server force-leave": "node remove", "server remove": "node remove",
	"operator raft remove-peer": "node remove",
}

// foreignVerbs maps the verbs that Docker and Nomad use in many command groups to Cube's. The first one that exists in
// the group is suggested.
var foreignVerbs = map[string][]string{
	"ls":      {"list", "status", "members"},
	"list":    {"status", "members"},
	"inspect": {"status", "get"},
	"create":  {"set"},
	"put":     {"set"},
	"rm":      {"delete", "remove", "revoke"},
	"delete":  {"remove", "revoke"},
	"purge":   {"delete", "remove"},
}

// suggest returns the command that the user probably meant. It recognizes commands from other tools, subcommands typed
// without their parent, and typos.
func suggest(commands map[string]cli.Runner, parent string, args, known []string) string {
	word := args[0]
	if len(args) > 1 { // Cube may lack the whole group.
		if command := foreignCommands[parent+word+" "+args[1]]; command != "" {
			return command
		}
	}
	if noun := foreignGroups[word]; noun != "" && parent == "" {
		if len(args) == 1 || strings.HasPrefix(args[1], "-") {
			return noun
		}
		if verb := noun + " " + args[1]; commands[verb] != nil {
			return verb
		}
		return cmp.Or(foreignCommand(commands, noun+" ", args[1]), noun)
	}
	if verb := foreignCommand(commands, parent, word); verb != "" {
		return verb
	}
	for _, name := range cli.SortedKeys(commands) {
		if parent == "" && strings.HasSuffix(name, " "+word) {
			return name
		}
	}
	if near := cli.Nearest(word, known); near != "" {
		return parent + near
	}
	return ""
}

// foreignCommand returns the Cube equivalent of another tool's command, or "" if there is none.
func foreignCommand(commands map[string]cli.Runner, parent, verb string) string {
	if parent == "task " {
		parent = ""
	}
	if command := foreignCommands[parent+verb]; command != "" || parent == "" {
		return command
	}
	for _, own := range foreignVerbs[verb] {
		if commands[parent+own] != nil {
			return parent + own
		}
	}
	return ""
}
