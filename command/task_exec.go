package command

import (
	"context"
	"flag"
	"fmt"
	"os"

	"golang.org/x/term"

	"cube/api"
	"cube/api/attach"
)

// exitExec is the exit code used by `cube task exec` when Cube itself fails. When accompanied by an error message, 126
// means the command could not be started and 127 means it was not found. All other codes are passed through from the
// command.
const exitExec = 125

// execFlags holds the flags for 'cube task exec'.
type execFlags struct {
	stdin, tty, both bool
	fresh            bool
	memory           int64
	instance         int
	dir, part, user  string
	env              keyValues
}

func newTaskExec(m *Meta) *command {
	o := execFlags{env: keyValues{}}
	return &command{
		meta: m, name: "task exec", args: "<name> -- <command> [<argument> ...]", min: 2, max: -1, predict: predictJobs,
		errorCode: exitExec, readsInput: true,
		jobArg:   true,
		synopsis: "Run a command in an instance",
		description: `
Runs a command in a running instance, with the instance's environment, working directory and user. Use -- to separate
the command from Cube's options. The command is executed directly, not through a shell.

Without -instance, the command runs in the first running instance. If the job has multiple tasks, use job/task.

Use -it for an interactive shell. Without -t, signals are forwarded to the command. Press Ctrl-C three times to
terminate it.

With -fresh, the command runs in a new container with the task's image, environment, secrets and volumes, but without
the image's entrypoint. This also works if the task is crashing, stopped or scaled to 0. Standard input is passed on,
and the command gets a terminal if you are using one. A single-writer volume is read-only while its instance is running.
If the instance is crashing, it stays stopped and the command can write. The container is removed afterwards.

Exits with the command's exit code. If Cube itself reports an error, the exit code is 126 if the command could not be
started, 127 if it was not found, and 125 otherwise. The command is terminated if the instance stops or the connection
is lost. The audit log records who ran which program.`,
		example: `
$ cube task exec -it web -- sh
$ cube task exec web -instance 2 -- cat /etc/hosts
$ cube task exec web -part proxy -- sh
$ cube task exec -it -user postgres db -- psql
$ cube task exec -fresh shop/web -- python manage.py shell
$ cube task exec -i shop/db -- psql < dump.sql`,
		flags: func(f *flag.FlagSet) {
			f.BoolVar(&o.stdin, "i", false, "Pass standard input to the command.")
			f.BoolVar(&o.tty, "t", false, "Allocate a terminal for the command.")
			f.BoolVar(&o.both, "it", false, "Short for -i -t.")
			f.BoolVar(&o.fresh, "fresh", false, "Run the command in a new container.")
			f.Var((*memoryFlag)(&o.memory), "memory", "With -fresh, limit the container's memory to this `size`.")
			o.instance = -1
			f.Var((*slotFlag)(&o.instance), "instance", "Run the command in the instance with this `number`.")
			f.StringVar(&o.part, "part", "",
				"Run the command in the sidecar or hook with this `name` instead of the main container.")
			f.StringVar(&o.dir, "dir", "", "Run the command in this `directory`.")
			f.StringVar(&o.user, "user", "",
				"Run the command as this `user` of the container, such as root or 1000:1000.")
			f.Var(o.env, "env", "Set an environment variable, as `name=value`. Can be repeated.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if o.both {
				o.stdin, o.tty = true, true
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			a, err := s.execTarget(ctx, cluster, args[0], &o)
			if err != nil {
				return failed(err, "running a command in %q", args[0])
			}
			code, err := s.exec(ctx, cluster, a, &o, args[1:])
			if err != nil {
				s.report(failed(err, "running %s in %s", args[1], a.Name))
				if code == 126 || code == 127 {
					return exitCode(code)
				}
				return exitCode(exitExec)
			}
			return exitCode(code)
		},
	}
}

// execTarget returns the allocation to run the command in. For a fresh container, it also sets the flags it implies.
func (s *session) execTarget(ctx context.Context, cluster api.Cluster, name string,
	o *execFlags) (*api.Allocation, error) {
	_, typed := terminalOf(s.Stdin)
	switch {
	case !o.fresh && o.memory > 0:
		return nil, api.Errorf(api.CodeInvalid, "-memory requires -fresh")
	case !o.fresh:
		return s.instanceFor(ctx, cluster, name, o.instance, ". To run the command in a new container, add -fresh")
	case o.tty && !typed: // Find out before an instance is stopped.
		return nil, errNoTerminal()
	}
	o.stdin = true
	o.tty = o.tty || (typed && s.isTerminal()) // A terminal would garble output that goes to a file.
	return s.openConsole(ctx, cluster, name, o)
}

// exec runs the command and connects its streams. It restores the terminal before it returns.
func (s *session) exec(ctx context.Context, cluster api.Cluster, a *api.Allocation, o *execFlags,
	args []string) (code int, err error) {
	r := api.ExecRequest{Command: args, Env: o.env, WorkDir: o.dir, Part: o.part, Stdin: o.stdin, TTY: o.tty,
		Fresh: o.fresh, User: o.user}
	p := &attach.Client{Stdout: unguarded(s.Stdout), Stderr: unguarded(s.Stderr)}
	if !o.tty { // With -t, the remote command is allowed to control the terminal.
		_, stderrIsTerminal := terminalOf(p.Stderr)
		stdout, stderr := escapeIf(s.isTerminal(), p.Stdout), escapeIf(stderrIsTerminal, p.Stderr)
		defer stdout.Close()
		defer stderr.Close()
		p.Stdout, p.Stderr = stdout, stderr
	}
	if o.stdin {
		p.Stdin = s.Stdin
	}
	stdin, isTTY := terminalOf(s.Stdin)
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
	if code, err = p.Run(ctx, conn); err == nil && (code < 0 || code > 255) {
		// Exit codes are truncated to 8 bits, so 256 would look like success.
		return -1, fmt.Errorf("the node reported invalid exit code %d", code)
	}
	return code, err
}

func errNoTerminal() error {
	return api.Errorf(api.CodeInvalid, "-t requires standard input to be a terminal. Omit -t in scripts")
}

// terminalOf returns the stream's underlying file and reports whether it is a terminal.
func terminalOf(stream any) (*os.File, bool) {
	f, ok := stream.(*os.File)
	return f, ok && term.IsTerminal(int(f.Fd()))
}

func sizeOf(terminal *os.File) api.WindowSize {
	columns, rows, err := term.GetSize(int(screenOf(terminal).Fd()))
	if err != nil {
		return api.WindowSize{}
	}
	return api.WindowSize{Rows: uint16(rows), Columns: uint16(columns)}
}
