package rawexec

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// joinFlag makes `cube supervise` run a command after runc has put it into a sandbox.
const joinFlag = "-join"

// enterSandbox is like enter, but returns runc, whose child is the command and whose exit code is the command's. The
// streams bypass runc, which would mix in its own messages and wait for background processes.
func (d *Driver) enterSandbox(ctx context.Context, run *runState, e *execSpec, ends *childEnds) (*exec.Cmd, error) {
	runc, missing := findRunc()
	in, err := json.Marshal(e)
	if err = cmp.Or(missing, err); err != nil {
		return nil, err
	}
	if ends.stdin == nil {
		var closed *os.File
		if ends.stdin, closed, err = os.Pipe(); err != nil {
			return nil, err
		}
		closed.Close()
	}
	streams := []*os.File{ends.stdin, ends.stdout, ends.stderr}
	for _, f := range streams {
		if err := f.Chown(run.UID, -1); err != nil {
			return nil, fmt.Errorf("failed to set up stdio for command: %w", err)
		}
	}
	home, _ := d.archive.Dir(run.Labels.Key.Allocation)
	command := runcCommand(runc, runDir(home, run.Labels.Key.Restarts), "exec", "--preserve-fds", "5",
		d.runName(run.Labels.Key), initPath, "supervise", joinFlag)
	var output firstBytes
	command.Stderr = &output
	text, _, err := exchange(ctx, command, in, func(input, reports *os.File) {
		command.ExtraFiles = append([]*os.File{input, reports}, streams...)
	})
	if command.Process == nil {
		return nil, err
	}
	var report execError
	unreported := json.Unmarshal(text, &report) != nil
	if err = cmp.Or(ctx.Err(), err); err == nil && !unreported && report.Text == "" {
		return command, nil
	}
	// Let runc reap its child. An orphan would keep the sandbox from ending until the machine's init process does.
	signalChildren(command.Process.Pid, unix.SIGKILL)
	giveUp := time.AfterFunc(abortTimeout, func() { _ = command.Process.Kill() })
	defer giveUp.Stop()
	_ = command.Wait() // the report or the output describes the failure
	if unreported {
		report = execError{-1, fmt.Sprint("failed to enter the sandbox: ", runcError(output))}
	}
	return nil, cmp.Or(err, error(&report))
}

// firstBytes keeps the start of runc's output, which the sandbox may be able to add to.
type firstBytes []byte

func (b *firstBytes) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), 4096-len(*b))]...)
	return len(p), nil
}

// signalChildren signals the process groups of runc's children. Once these are gone, it signals runc, which keeps
// waiting if the sandbox has got hold of its pipes.
func signalChildren(runc int, s syscall.Signal) {
	commands := children(runc)
	for _, pid := range commands {
		signalGroup(pid, s)
	}
	if len(commands) == 0 {
		_ = unix.Kill(runc, s)
	}
}

// joinSandbox implements `cube supervise -join`. runc keeps the report's pipe open, so success is an empty execError.
func joinSandbox() int {
	const requestFD, reportFD, stdinFD = 3, 4, 5
	for fd := requestFD; fd < stdinFD+3; fd++ {
		unix.CloseOnExec(fd)
	}
	var e execSpec
	err := errors.Join(unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0),
		json.NewDecoder(os.NewFile(requestFD, "request")).Decode(&e))
	for fd := range 3 {
		err = errors.Join(err, unix.Dup3(stdinFD+fd, fd, 0))
	}
	if e.TTY {
		err = errors.Join(err, unix.IoctlSetInt(0, unix.TIOCSCTTY, 0)) // runc has started a session
	}
	path, failed := e.prepareInSandbox()
	if err != nil {
		failed = &execError{-1, fmt.Sprint("failed to set up the command: ", err)}
	}
	if json.NewEncoder(os.NewFile(reportFD, "report")).Encode(cmp.Or(failed, &execError{})) != nil || failed != nil {
		return 1
	}
	failed = notRunnable(e.Command[0], syscall.Exec(path, e.Command, environ(e.Env)))
	fmt.Fprintln(os.Stderr, failed)
	return failed.Code
}
