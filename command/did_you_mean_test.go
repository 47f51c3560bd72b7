package command

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cube/api"
	"cube/command/cli"
	"cube/website"
)

// parsesOnly returns a terminal whose commands check their flags and arguments, and then do nothing.
func parsesOnly(t *testing.T) (*terminal, map[string]cli.Runner) {
	p := newTerminal(t, nil)
	addAgentCommands(p.meta)
	commands := allCommands(p.meta)
	for _, runner := range commands {
		if c, ok := runner.(*cli.Command); ok {
			c.Run = func(context.Context, *cli.Session, []string) error { return nil }
		}
	}
	return p, commands
}

func TestHintsNameWhatExists(t *testing.T) {
	p, commands := parsesOnly(t)
	quoted, bareFlag := regexp.MustCompile(`'cube ([^']+)'`), regexp.MustCompile(` -([a-z][a-z-]*)`)
	works := func(text string) {
		line := parseCommandLine(commands, strings.Fields(text))
		if line.install { // This would edit the real user's files.
			return
		}
		_, isGroup := commands[line.name].(*commandGroup)
		p.fresh()
		switch {
		case commands[line.name] == nil, isGroup && len(line.args) > 0:
			t.Errorf("there is no command 'cube %s'", text)
		case line.name == "docs" && len(line.args) > 0 && !slices.Contains(website.PageNames(), line.args[0]):
			t.Errorf("'cube %s' names no page", text)
		case !isGroup && !line.help && commands[line.name].Execute(line.args) != 0:
			t.Errorf("'cube %s' doesn't work: %s", text, &p.stderr)
		}
	}
	someCommand := func(has func(name string, c cli.Runner) bool) bool {
		return slices.ContainsFunc(cli.SortedKeys(commands), func(n string) bool { return has(n, commands[n]) })
	}
	hasFlag := func(typed, flag string) {
		own, _, _ := strings.Cut(typed, " -")
		if !someCommand(func(name string, r cli.Runner) bool {
			c, ok := r.(*cli.Command)
			return ok && (own == anyCommand || strings.TrimPrefix(name, "task ") == own) && c.HasFlag(flag)
		}) {
			t.Errorf("the hint for %q names -%s, which its command doesn't have", typed, flag)
		}
	}
	for _, row := range guesses() {
		verb, isVerb := strings.CutPrefix(row.command, anyCommand)
		switch {
		case (row.command == "") == (row.advice == ""):
			t.Errorf("%q needs either a command or advice", row.typed)
		case row.advice != "":
			for _, m := range quoted.FindAllStringSubmatch(row.advice, -1) {
				works(m[1])
			}
			for _, m := range bareFlag.FindAllStringSubmatch(quoted.ReplaceAllString(row.advice, ""), -1) {
				hasFlag(row.typed, m[1])
			}
		case row.command[0] == '-':
			hasFlag(row.typed, row.command[1:])
		case !isVerb:
			works(row.command)
		case !someCommand(func(name string, _ cli.Runner) bool { return strings.HasSuffix(name, verb) }):
			t.Errorf("no group has the subcommand%s", verb)
		}
	}
}

// A guess is dead if Cube has got that command or flag since, or if another row hides it.
func TestEveryGuessGetsItsHint(t *testing.T) {
	p, commands := parsesOnly(t)
	g := guesser{commands}
	for _, row := range guesses() {
		for typed := range strings.SplitSeq(row.typed, ", ") {
			if strings.HasPrefix(typed, anyCommand) {
				continue // These depend on the command. TestFirstGuesses has examples.
			}
			line := parseCommandLine(commands, strings.Fields(strings.ReplaceAll(typed, "*", "x")))
			if commands[line.name] == nil && strings.Contains(typed, " -") {
				line.name = "task " + line.name
			}
			name, got := line.name, ""
			c, isCommand := commands[name].(*cli.Command)
			switch {
			case !isCommand:
				name = ""
				got = g.forWords(strings.Fields(typed))
			case strings.Contains(typed, " -"):
				p.fresh()
				c.Execute(line.args)
				got = p.stderr.String()
			default:
				got = g.lookUp(name, line.args, "")
			}
			if want := g.answer(row, name, nil); want == "" || !strings.Contains(got, want) {
				t.Errorf("cube %s: got %q, want %q", typed, got, want)
			}
		}
	}
}

func TestFirstGuesses(t *testing.T) {
	for line, want := range map[string]string{
		// Compose
		"up -d": "'cube run'?", "down": "'cube stop'?", "ps": "'cube status'?", "compose logs": "'cube task logs'?",
		"docker compose up -d": "'cube run'?", "run --rm web sh": "'cube exec -fresh TASK -- COMMAND'",
		"run -d": "-detach?", "logs --follow web": "-f?", "logs --tail=all": "or -1 for all",
		"image ls": "'cube image list'?", "volume rm data": "'cube volume delete'?", "exec -ti web sh": "-it?",
		// Kamal
		"deploy": "'cube run'?", "app logs -f": "'cube task logs'?",
		"app exec -i sh": "'cube exec -fresh",
		"app details":    "'cube status'?", "app maintenance": "'cube route maintenance on HOST'?",
		"rollback 1a2b": "'cube task revert JOB'?", "env push": "Edit env in the task file",
		"accessory logs db": "logs'?",
		// Heroku
		"config:set A=b": "Edit env in the task file", "ps:scale web=2": "'cube scale TASK COUNT'?",
		"logs --tail": "Use -f to follow", "logs -a shop": "without a flag", "pg:psql": "-- psql", "releases": "history'?",
		"domains:add a.test": "route block", "domains": "'cube route'?", "pg:backups:capture": "backup now VOLUME'?",
		"maintenance:off": "maintenance off HOST'?", "access:add a@b.test": "'cube access invite",
		"secret:list":          "list'?",
		"scale web=2 worker=3": "one task at a time", "apps:info": "'cube status'?", "auth:whoami": "access whoami'?",
		// fly.io
		"secrets set A=b": "'cube secret set'?", "secrets unset A": "'cube secret delete'?", "ssh console": "exec -it",
		"certs show a.test": "'cube certificate list'?", "scale count 3": "'cube scale TASK COUNT'?",
		"volumes snapshots list": "'cube volume backup list'?", "machine list": "'cube node status'?",
		// kubectl
		"get pods": "'cube status'?", "get nodes -o wide": "'cube node status'?", "apply -f a.yaml": "'cube run'?",
		"rollout undo deploy/web": "'cube task revert JOB'?", "rollout status web": "'cube deployment status'?",
		"logs --previous web": "-since 1h", "status -n shop": "-namespace?", "node status -o json": "-json?",
		"top pods": "'cube top'?", "create secret generic a": "'cube secret set SECRET'?", "logs -c proxy web": "-part?",
		// Nomad
		"job run web.hcl": "'cube task run'?", "job": "'cube task'?", "task describe web": "'cube status'?",
		"eval list": "'cube task explain -evals'?", "operator snapshot save a": "'cube operator backup save'?",
		"server ls": "'cube server members'?", "node purge n1": "'cube node remove'?", "var put db": "secret set'?",
		// Verbs without their noun, and typos
		"history web": "'cube task history'?", "whoami": "'cube access whoami'?", "stauts": "'cube status'?",
		"secrets lsit": "'cube secret list'?", "run -detatch": "-detach?",
		// A flag is only suggested if the command has it.
		"version -d": "unknown flag -d\n", "frobnicate": "'cube frobnicate'\n", ": :": "'cube :'\n",
	} {
		p := newTerminal(t, nil)
		p.meta.Connect = func(string) (api.Cluster, error) { return nil, errors.New("no cluster") }
		code := Run(p.meta, strings.Fields(line))
		if code == 0 || !strings.Contains(p.stderr.String(), want) || strings.Count(p.stderr.String(), "\n") > 2 {
			t.Errorf("cube %s: got exit code %d and %q, want %q", line, code, &p.stderr, want)
		}
	}
}
