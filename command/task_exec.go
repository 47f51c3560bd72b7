package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"

	"golang.org/x/term"

	"cube/api"
	"cube/api/attach"
	"cube/command/cli"
	"cube/command/submit"
)

// exitExec is the exit code used by `cube task exec` when Cube itself fails. When accompanied by an error message, 126
// means the command could not be started and 127 means it was not found. All other codes are passed through from the
// command.
const exitExec = 125

// execFlags holds the flags for 'cube task exec'.
type execFlags struct {
	stdin, tty, both bool
	noTTY, release   bool
	fresh, write     bool
	asArgs           bool // see api.ExecRequest
	entrypoint       string
	memory           int64
	instance         int
	dir, part, user  string
	env              cli.KeyValues
}

func newTaskExec(m *cli.Meta) *cli.Command {
	o := execFlags{env: cli.KeyValues{}}
	return &cli.Command{
		Meta: m, Name: "task exec", Args: "<name> -- <command> [<argument> ...]", Min: 1, Max: -1,
		Predict:   cli.PredictJobs,
		ErrorCode: exitExec, ReadsInput: true,
		JobArg: true, Scope: cli.OneTask,
		Synopsis: "Run a command in an instance",
		Description: `
Runs a command in a running instance, with the instance's environment, working directory and user. Cube's options go
before the command. The command is executed directly, not through a shell.

Without -instance, the command runs in the first running instance. If the job has multiple tasks, use job/task.

Use -it for an interactive shell. Without -t, signals are forwarded to the command. Press Ctrl-C three times to
terminate it.

With -fresh, the command runs in a new container with the task's image, environment, secrets and volumes. This also
works if the task is crashing, stopped or scaled to 0. Standard input is passed on, and the command gets a terminal if
you are using one. A single-writer volume is read-only while its instance is running. With -write, or if the instance
is crashing, it stays stopped and the command can write. The container is removed afterwards.

With -release, the task's release step runs again in such a container, for example after a restore. It takes no command.

The command of a Compose project goes to the entrypoint, as with 'docker compose run --rm', and defaults to the
service's own. That of a task file takes the place of the entrypoint.

Exits with the command's exit code. If Cube itself reports an error, the exit code is 126 if the command could not be
started, 127 if it was not found, and 125 otherwise. The command is terminated if the instance stops or the connection
is lost. The audit log records who ran which program.` + submit.InProjectHelp +
			" The command then gets your input and your terminal, as under Compose.",
		Example: `
$ cube task exec -it web -- sh
$ cube task exec web -instance 2 -- cat /etc/hosts
$ cube task exec web -part proxy -- sh
$ cube task exec -it -user postgres db -- psql
$ cube task exec -fresh shop/web -- python manage.py shell
$ cube task exec -release shop/web
$ cube task exec -i shop/db -- psql < dump.sql`,
		Flags: func(f *flag.FlagSet) {
			f.BoolVar(&o.stdin, "i", false, "Pass standard input to the command.")
			f.BoolVar(&o.tty, "t", false, "Allocate a terminal for the command.")
			f.BoolVar(&o.both, "it", false, "Short for -i -t.")
			f.BoolVar(&o.fresh, "fresh", false, "Run the command in a new container.")
			f.BoolVar(&o.release, "release", false, "Run the task's release step again, instead of a command.")
			f.BoolVar(&o.noTTY, "T", false, "Pass standard input to the command, and allocate no terminal.")
			f.BoolVar(&o.write, "write", false, "With -fresh, stop the instance meanwhile, so that the command can write to its volumes.")
			f.StringVar(&o.entrypoint, "entrypoint", "", "With -fresh, pass the command to this `program` instead of the entrypoint.")
			f.Var((*memoryFlag)(&o.memory), "memory", "With -fresh, limit the container's memory to this `size`.")
			o.instance = -1
			f.Var((*cli.SlotFlag)(&o.instance), "instance", "Run the command in the instance with this `number`.")
			f.StringVar(&o.part, "part", "",
				"Run the command in the sidecar or hook with this `name` instead of the main container.")
			f.StringVar(&o.dir, "dir", "", "Run the command in this `directory`.")
			f.StringVar(&o.user, "user", "",
				"Run the command as this `user` of the container, such as root or 1000:1000.")
			f.Var(o.env, "env", "Set an environment variable, as `name=value`. Can be repeated.")
			f.StringVar(&o.dir, "w", "", "Short for -dir, with the `directory`.")
			f.StringVar(&o.user, "u", "", "Short for -user, with the `user`.")
			f.Var(o.env, "e", "Short for -env, with `name=value`.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			command := args[1:]
			o.fresh = o.fresh || o.release
			if o.entrypoint != "" {
				command = append([]string{o.entrypoint}, command...)
			}
			if err := o.check(command); err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			a, err := execTarget(ctx, s, cluster, args[0], &o, command)
			if err != nil {
				return cli.Failed(err, "running a command in %q", args[0])
			}
			code, err := execInInstance(ctx, s, cluster, a, &o, command)
			if err != nil {
				program := "the command"
				if len(command) > 0 {
					program = command[0]
				}
				s.Report(cli.Failed(err, "running %s in %s", program, a.Name))
				if code == 126 || code == 127 {
					return cli.ExitCode(code)
				}
				return cli.ExitCode(exitExec)
			}
			return cli.ExitCode(code)
		},
	}
}

var errNoCommand = errors.New("missing argument: this command requires <name> -- <command>")

func (o *execFlags) check(command []string) error {
	wantsTTY := o.tty || o.both
	if o.noTTY && wantsTTY {
		return errors.New("-T cannot be combined with -t")
	}
	if o.release && len(command) > 0 {
		return errors.New("-release runs the step from the task file, so leave out the command")
	}
	if o.fresh {
		return nil
	}
	if o.memory > 0 || o.write || o.entrypoint != "" {
		return errors.New("-memory, -write and -entrypoint require -fresh")
	}
	if len(command) == 0 {
		return errNoCommand
	}
	return nil
}

// execTarget returns the allocation to run the command in. It also sets the flags that others imply.
func execTarget(ctx context.Context, s *cli.Session, cluster api.Cluster, name string, o *execFlags,
	command []string) (*api.Allocation, error) {
	_, stdinIsTerminal := cli.TerminalOf(s.Stdin)
	choseStreams := o.stdin || o.tty
	interactive := o.fresh || (s.InProject && !choseStreams)
	if o.both {
		o.stdin = true
		o.tty = true
	}
	if o.noTTY || interactive {
		o.stdin = true
	}
	if interactive && !o.noTTY {
		// A terminal would garble output that goes to a file.
		o.tty = o.tty || (stdinIsTerminal && s.IsTerminal())
	}
	switch {
	case !o.fresh:
		return instanceFor(ctx, s, cluster, name, o.instance, ". To run the command in a new container, add -fresh")
	case o.tty && !stdinIsTerminal: // Find out before an instance is stopped.
		return nil, errNoTerminal()
	}
	return freshTarget(ctx, s, cluster, name, o, command)
}

func freshTarget(ctx context.Context, s *cli.Session, cluster api.Cluster, name string, o *execFlags,
	command []string) (*api.Allocation, error) {
	job, task := cli.SplitName(name)
	status, _, err := cluster.Job(ctx, job, api.Query{})
	if err != nil {
		return nil, err
	}
	if o.release {
		o.asArgs = true
		return openConsole(ctx, s, cluster, name, o)
	}
	o.asArgs = status.Job.IsCompose() && o.entrypoint == ""
	if len(command) == 0 && !o.asArgs {
		return nil, errNoCommand
	}
	own, err := status.Job.CheckConsole(&api.ConsoleRequest{Task: task})
	besideService := err == nil && !o.write && own.Count > 0
	if besideService && len(command) == 0 && len(own.WrittenHostPaths()) > 0 {
		return nil, errors.New("the service's program would run twice on the same files: name a command, or add -write")
	}
	return openConsole(ctx, s, cluster, name, o)
}

// execInInstance runs the command and connects its streams. It restores the terminal before it returns.
func execInInstance(ctx context.Context, s *cli.Session, cluster api.Cluster, a *api.Allocation, o *execFlags,
	args []string) (code int, err error) {
	r := api.ExecRequest{Command: args, Env: o.env, WorkDir: o.dir, Part: o.part, Stdin: o.stdin, TTY: o.tty,
		Fresh: o.fresh, AsArgs: o.asArgs, User: o.user}
	p := &attach.Client{Stdout: cli.Unguarded(s.Stdout), Stderr: cli.Unguarded(s.Stderr)}
	if !o.tty { // With -t, the remote command is allowed to control the terminal.
		_, stderrIsTerminal := cli.TerminalOf(p.Stderr)
		stdout, stderr := cli.EscapeIf(s.IsTerminal(), p.Stdout), cli.EscapeIf(stderrIsTerminal, p.Stderr)
		defer stdout.Close()
		defer stderr.Close()
		p.Stdout, p.Stderr = stdout, stderr
	}
	if o.stdin {
		p.Stdin = s.Stdin
	}
	stdin, isTTY := cli.TerminalOf(s.Stdin)
	if o.tty && !isTTY {
		return -1, errNoTerminal()
	}
	ctx, signals, stop := relaySignals(ctx, stdin, o.tty)
	defer stop()
	p.Signals, p.Resize = signals.signals, signals.sizes
	if o.tty {
		r.Size = sizeOf(stdin)
	}
	conn, err := cluster.Exec(ctx, a.ID, r)
	if err != nil {
		return -1, err
	}
	if o.tty && o.stdin {
		before, err := term.MakeRaw(int(stdin.Fd()))
		if err != nil {
			conn.Close()
			return -1, fmt.Errorf("failed to configure the terminal: %w", err)
		}
		// Restore can only fail if the terminal no longer exists.
		defer func() { _ = term.Restore(int(stdin.Fd()), before) }()
	}
	signals.started.Store(true)
	code, err = p.Run(ctx, conn)
	if err != nil {
		return code, err
	}
	if code < 0 || code > 255 {
		// Exit codes are truncated to 8 bits, so 256 would look like success.
		return -1, fmt.Errorf("the node reported invalid exit code %d", code)
	}
	return code, nil
}

func errNoTerminal() error {
	return api.Errorf(api.CodeInvalid, "-t requires standard input to be a terminal. Omit -t in scripts")
}

func sizeOf(terminal *os.File) api.WindowSize {
	columns, rows, err := term.GetSize(int(cli.ScreenOf(terminal).Fd()))
	if err != nil {
		return api.WindowSize{}
	}
	return api.WindowSize{Rows: uint16(rows), Columns: uint16(columns)}
}
