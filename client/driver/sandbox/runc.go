package sandbox

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"cube/client/driver"
	"cube/client/driver/supervised"
)

// runcCommand returns a runc command for the sandbox in a run directory.
func runcCommand(runc, dir string, args ...string) *exec.Cmd {
	return &exec.Cmd{Path: runc, Args: append([]string{runc, "--root", runcName}, args...), Dir: dir,
		Env: []string{"PATH=" + supervised.DefaultPath}, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
}

// runcError extracts the cause from runc's output.
func runcError(output []byte) error {
	if regexp.MustCompile(`new OS thread|[Rr]esource temporarily unavailable`).Match(output) {
		return fmt.Errorf("too many processes and threads (limit %d)", pidsLimit)
	}
	line := supervised.LastLine(output)
	if found := regexp.MustCompile(`msg=(".*")`).FindStringSubmatch(line); found != nil {
		if text, err := strconv.Unquote(found[1]); err == nil {
			line = text
		}
	}
	return fmt.Errorf("%.500s", cmp.Or(line, "runc exited without a message"))
}

// launch is the supervised.Launcher. The init process becomes the supervisor's child when runc exits. After an error,
// the supervisor kills it and exits.
func launch(dir string, spec *supervised.Spec, stdout, stderr *os.File) (*supervised.Launched, error) {
	var s settings
	envFD, err := holdEnvironment(spec.Env)
	if err == nil {
		err = json.Unmarshal(spec.Sandbox, &s)
	}
	if err != nil {
		return nil, fmt.Errorf("failed to keep the sandbox's settings: %w", err)
	}
	ports, err := holdPorts(s.Attachment.Member)
	if err != nil {
		return nil, err
	}
	init, socket, err := startInit(dir, s, stdout, stderr)
	if err != nil {
		return nil, err
	}
	if err := connect(init, s.Attachment); err != nil {
		return nil, err
	}
	command := supervised.ExecSpec{Command: append([]string{spec.Command}, spec.Args...), Env: spec.Env,
		WorkDir: spec.WorkDir}
	reports := json.NewDecoder(io.LimitReader(socket, 1<<20))
	var started initReport
	if err := json.NewEncoder(socket).Encode(command); err != nil {
		return nil, launchFailure(dir)
	}
	if err := reports.Decode(&started); err != nil {
		return nil, launchFailure(dir)
	}
	if started.Error != "" {
		return nil, &driver.StartError{Permanent: true, Err: errors.New(started.Error)}
	}
	finish := func() unix.WaitStatus {
		ports.close()
		var ended initReport
		if reports.Decode(&ended) != nil {
			return unix.WaitStatus(unix.SIGKILL) // The init process died first, so the kernel killed the program.
		}
		return ended.Status
	}
	return &supervised.Launched{Init: init, Program: childKnownAs(init, started.PID), EnvFD: envFD, Finish: finish}, nil
}

// startInit returns the init process, and the socket on which it waits for its command.
func startInit(dir string, s settings, stdout, stderr *os.File) (pid int, socket *os.File, err error) {
	log, err := os.OpenFile(filepath.Join(dir, errorFile), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, nil, err
	}
	defer log.Close()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	// Only the owner of a pipe can open it again as /dev/stdout.
	err = errors.Join(err, stdout.Chown(s.UID, -1), stderr.Chown(s.UID, -1))
	if err != nil {
		return 0, nil, fmt.Errorf("failed to connect the sandbox: %w", err)
	}
	socket, theirs := os.NewFile(uintptr(pair[0]), "init"), os.NewFile(uintptr(pair[1]), "supervisor")
	defer theirs.Close()
	unix.Umask(0o022) // for the mount points
	const pidFile = "init.pid"
	runc := runcCommand(s.Runc, dir, "run", "--detach", "--pid-file", pidFile, "--preserve-fds", "3", s.Name)
	runc.Stderr = log
	runc.ExtraFiles = []*os.File{theirs, stdout, stderr}
	runc.SysProcAttr.Pdeathsig = syscall.SIGKILL
	err = runc.Run()
	pids := supervised.ReadPIDs(filepath.Join(dir, pidFile))
	if err != nil || len(pids) != 1 {
		return 0, nil, launchFailure(dir)
	}
	return pids[0], socket, nil
}

func launchFailure(dir string) error {
	output, _ := os.ReadFile(filepath.Join(dir, errorFile))
	return fmt.Errorf("failed to start the sandbox: %w", runcError(output))
}

// holdEnvironment returns a file in memory that has the format of /proc/PID/environ.
func holdEnvironment(env map[string]string) (fd int, err error) {
	var text []byte
	for _, v := range supervised.Environ(env) {
		text = append(append(text, v...), 0)
	}
	fd, err = unix.MemfdCreate("environ", unix.MFD_CLOEXEC)
	if err == nil {
		_, err = unix.Write(fd, text)
	}
	return fd, err
}

// childKnownAs returns the child of a process that has the given PID in its own namespace, or 0.
func childKnownAs(parent, inner int) int {
	for _, pid := range supervised.Children(parent) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // it may have exited
		_, rest, _ := bytes.Cut(status, []byte("\nNSpid:"))
		ids, _, _ := bytes.Cut(rest, []byte("\n")) // one for each namespace, the innermost last
		if bytes.HasSuffix(ids, fmt.Append(nil, "\t", inner)) {
			return pid
		}
	}
	return 0
}
