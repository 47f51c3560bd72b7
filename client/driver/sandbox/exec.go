package sandbox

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

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/supervised"

	"golang.org/x/sys/unix"

	"cube/internal/lib/watchdog"
)

// joinFlag makes `cube supervise` run a command after runc has put it into a sandbox.
const joinFlag = "-join"

// reapTimeout is how long runc gets to exit after its command was killed.
const reapTimeout = 10 * time.Second

// Exec implements driver.Driver.
func (d *Driver) Exec(ctx context.Context, h driver.Handle, r *driver.ExecRequest) (int, error) {
	if _, isGuest := d.program.(Guest); !isGuest {
		return d.Driver.Exec(ctx, h, r)
	}
	if r.Stdin != nil {
		r.Stdin.Close()
	}
	return -1, api.Errorf(api.CodeNotSupported,
		"the %s driver can't run commands in a virtual machine or copy its files: use SSH", d.Name())
}

// Enter returns runc, whose child is the command. The streams bypass runc, which would mix in its own messages and wait
// for background processes.
func (i *isolation) Enter(ctx context.Context, run *supervised.Run, e *supervised.ExecSpec, streams []*os.File,
) (*exec.Cmd, error) {
	var s settings
	runc, err := findRunc()
	if err != nil {
		return nil, err
	}
	in, err := json.Marshal(e)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(run.Sandbox, &s); err != nil {
		return nil, err
	}
	if streams[0] == nil {
		var closed *os.File
		streams[0], closed, err = os.Pipe()
		if err != nil {
			return nil, err
		}
		closed.Close()
		defer streams[0].Close()
	}
	for _, f := range streams {
		if err := f.Chown(s.UID, -1); err != nil {
			return nil, fmt.Errorf("failed to set up stdio for command: %w", err)
		}
	}
	command := runcCommand(runc, run.Dir, "exec", "--preserve-fds", "5", s.Name, initPath, "supervise", joinFlag)
	var output firstBytes
	command.Stderr = &output
	text, _, err := supervised.Exchange(ctx, command, in, func(input, reports *os.File) {
		command.ExtraFiles = append([]*os.File{input, reports}, streams...)
	})
	if command.Process == nil {
		return nil, err
	}
	var report supervised.ExecError
	unreported := json.Unmarshal(text, &report) != nil
	err = cmp.Or(ctx.Err(), err)
	entered := !unreported && report.Text == ""
	if err == nil && entered {
		return command, nil
	}
	// Let runc reap its child. An orphan would keep the sandbox from ending until the machine's init process does.
	i.SignalCommand(command.Process.Pid, unix.SIGKILL)
	giveUp := watchdog.AfterFunc(reapTimeout, func() { _ = command.Process.Kill() })
	defer giveUp.Stop()
	_ = command.Wait() // the report or the output describes the failure
	if unreported {
		report = supervised.ExecError{Code: -1, Text: fmt.Sprint("failed to enter the sandbox: ", runcError(output))}
	}
	return nil, cmp.Or(err, error(&report))
}

// firstBytes keeps the start of runc's output, which the sandbox may be able to add to.
type firstBytes []byte

func (b *firstBytes) Write(p []byte) (int, error) {
	const limit = 4096
	n := min(len(p), limit-len(*b))
	*b = append(*b, p[:n]...)
	return len(p), nil
}

// SignalCommand signals the process groups of runc's children. Once these are gone, it signals runc, which keeps
// waiting if the sandbox has got hold of its pipes.
func (*isolation) SignalCommand(runc int, s syscall.Signal) {
	commands := supervised.Children(runc)
	for _, pid := range commands {
		supervised.SignalGroup(pid, s)
	}
	if len(commands) == 0 {
		_ = unix.Kill(runc, s)
	}
}

// joinSandbox implements `cube supervise -join`. runc keeps the report's pipe open, so success is an empty ExecError.
func joinSandbox() int {
	const requestFD, reportFD, stdinFD = 3, 4, 5
	for fd := requestFD; fd < stdinFD+3; fd++ {
		unix.CloseOnExec(fd)
	}
	var e supervised.ExecSpec
	err := errors.Join(unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0),
		json.NewDecoder(os.NewFile(requestFD, "request")).Decode(&e))
	for fd := range 3 {
		err = errors.Join(err, unix.Dup3(stdinFD+fd, fd, 0))
	}
	if e.TTY {
		err = errors.Join(err, unix.IoctlSetInt(0, unix.TIOCSCTTY, 0)) // runc has started a session
	}
	path, failed := prepareCommand(&e)
	if err != nil {
		failed = &supervised.ExecError{Code: -1, Text: fmt.Sprint("failed to set up the command: ", err)}
	}
	reports := json.NewEncoder(os.NewFile(reportFD, "report"))
	err = reports.Encode(cmp.Or(failed, &supervised.ExecError{}))
	if err != nil || failed != nil {
		return 1
	}
	err = syscall.Exec(path, e.Command, supervised.Environ(e.Env)) // only returns on failure
	failed = supervised.NotRunnable(e.Command[0], err)
	fmt.Fprintln(os.Stderr, failed)
	return failed.Code
}
