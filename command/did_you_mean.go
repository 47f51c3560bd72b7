package command

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/command/cli"
	"cube/command/compose"
	"cube/command/submit"
)

// unknownCommand reports args[0] as an unknown command, and says what the user may have meant. The parent argument is
// the parent command's name with a trailing space, or "" at the top level.
func unknownCommand(m *cli.Meta, parent string, args []string) {
	fmt.Fprintf(m.Stderr, "Error: unknown command 'cube %s%s'", parent, cli.Printable(args[0]))
	words := slices.Concat(strings.Fields(parent), strings.Split(args[0], ":"), args[1:]) // Heroku has config:set.
	if hint := (guesser{allCommands(m)}).forWords(words); hint != "" {
		fmt.Fprint(m.Stderr, ". "+hint)
	}
	fmt.Fprintf(m.Stderr, "\nFor help, run 'cube %s-h'\n", parent)
}

// guesser answers a command line that has failed from the table of guesses.
type guesser struct{ commands map[string]cli.Runner }

// forWords returns a sentence for a line that doesn't begin with a command, or "". It recognizes the commands of other
// tools, subcommands typed without their parent, and typos.
func (g guesser) forWords(words []string) string {
	words = slices.DeleteFunc(slices.Clone(words), func(w string) bool { return w == "" || w[0] == '-' })
	if len(words) == 0 {
		return ""
	}
	known := 0
	if g.commands[words[0]] != nil {
		known = nameLength(g.commands, words)
	}
	name := strings.Join(words[:known], " ")
	if hint := g.lookUp(name, words[known:], ""); hint != "" {
		return hint
	}
	if _, isCommand := g.commands[name].(*cli.Command); isCommand || known == len(words) {
		return didYouMean(name)
	}
	word, parent := words[known], strings.TrimLeft(name+" ", " ")
	if name == "" || name == "task" {
		for _, other := range slices.Concat([]string{word, "task " + word}, cli.SortedKeys(g.commands)) {
			if g.commands[other] != nil && strings.HasSuffix(" "+other, " "+word) {
				return didYouMean(other)
			}
		}
	}
	if near := cli.Nearest(word, subcommands(g.commands, parent)); near != "" {
		return didYouMean(parent + near)
	}
	return ""
}

func didYouMean(command string) string { return "Did you mean 'cube " + command + "'?" }

// lookUp returns the hint for a command or group, which may be "", with the arguments or the refused flag that follow
// it. The guess with the most words wins, and among those the first.
func (g guesser) lookUp(name string, args []string, flag string) (hint string) {
	if flag != "" {
		args = []string{"-" + flag}
	}
	own := strings.Fields(name)
	if len(own) > 0 && own[0] == "task" {
		own = own[1:]
	}
	words := slices.Concat(own, args)
	longest := len(own) // A guess must cover more than what Cube has understood.
	for _, row := range guesses() {
		for typed := range strings.SplitSeq(row.typed, ", ") {
			pattern := strings.Fields(typed)
			if pattern[0] == anyCommand && name != "" {
				pattern = slices.Concat(own, pattern[1:])
			}
			if len(pattern) <= longest || !startsWith(words, pattern) {
				continue
			}
			if text := g.answer(row, name, words[len(pattern):]); text != "" {
				hint, longest = text, len(pattern)
			}
		}
	}
	return hint
}

// answer returns a row's hint for the named command or group, or "" if the row doesn't suit it. rest follows the guess.
func (g guesser) answer(row guess, name string, rest []string) string {
	if row.advice != "" {
		return row.advice
	}
	command := strings.Replace(row.command, anyCommand, name, 1)
	if flag, isFlag := strings.CutPrefix(command, "-"); isFlag {
		if c, ok := g.commands[name].(*cli.Command); !ok || !c.HasFlag(flag) {
			return ""
		}
		return "Did you mean " + command + "?"
	}
	if command != row.command && g.commands[command] == nil {
		return ""
	}
	if len(rest) > 0 && len(subcommands(g.commands, command+" ")) > 0 { // as in 'secrets set'
		return cmp.Or(g.forWords(append(strings.Fields(command), rest...)), didYouMean(command))
	}
	return didYouMean(command)
}

// startsWith reports whether the first words match the patterns, in which * stands for any text.
func startsWith(words, patterns []string) bool {
	flat := func(s string) string { return strings.ReplaceAll(s, "/", "\x00") } // or else * would stop at a slash
	return len(words) >= len(patterns) && slices.EqualFunc(words[:len(patterns)], patterns,
		func(word, pattern string) bool {
			matches, _ := path.Match(flat(pattern), flat(word)) // A test tries every pattern.
			return matches
		})
}

// hintFor returns the function for a command's Hint.
func (g guesser) hintFor(name string) func(context.Context, *cli.Session, string, []string) string {
	return func(ctx context.Context, s *cli.Session, flag string, args []string) string {
		ownFlag := flag != "" && len(args) < 2 // unlike that in 'cube run web ls -l'
		if name != "task run" || len(args) == 0 || ownFlag {
			return g.lookUp(name, args, flag)
		}
		kind, target := kindOfRunArgument(ctx, s, args[0])
		command := "COMMAND"
		if len(args) > 1 && flag == "" {
			var quoted []string
			if kind == "<other>" && !strings.Contains(args[0], ":") { // It names no task or image, but a program.
				quoted = append(quoted, cli.ShellQuote(args[0]))
			}
			for _, arg := range args[1:] {
				quoted = append(quoted, cli.ShellQuote(arg))
			}
			command = strings.Join(quoted, " ")
		}
		hint := g.lookUp(name, []string{kind}, "")
		return strings.NewReplacer("NAME", s.HintName(target), "COMMAND", command).Replace(hint)
	}
}

// kindOfRunArgument says what the user has given 'cube run', as a word for the table. name is that of a job or task.
func kindOfRunArgument(ctx context.Context, s *cli.Session, arg string) (kind, name string) {
	if meansFile(arg) {
		return "<file>", ""
	}
	const lookupWait = 3 * time.Second // A hint isn't worth a longer wait.
	ctx, cancel := context.WithTimeout(ctx, lookupWait)
	defer cancel()
	job, name := jobNamed(ctx, s, arg)
	_, task := cli.SplitName(name)
	switch {
	case job == nil && cli.IsDirectory(arg):
		return "<file>", ""
	case job == nil:
		return "<other>", ""
	case job.Launches():
		return "<scheduled>", job.Name
	case task == "" && len(job.Tasks) > 1:
		return "<job>", job.Name
	case job.Type == api.JobBatch:
		return "<batch>", name
	}
	return "<task>", name
}

// meansFile reports whether an argument is, or was meant to be, something that 'cube run' takes.
func meansFile(arg string) bool {
	if arg == "" || arg == "-" || filepath.IsAbs(arg) || strings.HasSuffix(arg, "/") {
		return true
	}
	info, err := os.Stat(arg)
	switch {
	case err != nil:
		return strings.Contains(arg, ".") && !strings.Contains(arg, ":") // unlike the image nginx:1.27
	case info.IsDir(): // A service's code is often in a directory of the same name.
		taskFiles, _ := filepath.Glob(filepath.Join(arg, "*.hcl"))
		return len(taskFiles) > 0 || compose.Find(arg) != ""
	}
	return true
}

// jobNamed returns the job of a job or task, and the full name. The job is nil if it can't be found.
func jobNamed(ctx context.Context, s *cli.Session, typed string) (*api.Job, string) {
	t, err := submit.FindTarget(ctx, s, typed, cli.OneTask)
	if err != nil {
		return nil, ""
	}
	cluster, err := s.Cluster()
	if err != nil {
		return nil, ""
	}
	job, task := cli.SplitName(t.Name)
	status, _, err := cluster.Job(ctx, job, api.Query{})
	if err == nil {
		_, err = status.OnlyTask(task)
	}
	if err != nil {
		return nil, ""
	}
	return status.Job, t.Name
}
