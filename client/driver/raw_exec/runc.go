package rawexec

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
)

// runcCommand returns a runc command for the sandbox in a run directory.
func runcCommand(runc, dir string, args ...string) *exec.Cmd {
	return &exec.Cmd{Path: runc, Args: append([]string{runc, "--root", runcName}, args...), Dir: dir,
		Env: []string{"PATH=" + defaultPath}, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
}

// runcError extracts the cause from runc's output.
func runcError(output []byte) error {
	if regexp.MustCompile(`new OS thread|[Rr]esource temporarily unavailable`).Match(output) {
		return fmt.Errorf("too many processes and threads (limit %d)", pidsLimit)
	}
	line := lastLine(output)
	if found := regexp.MustCompile(`msg=(".*")`).FindStringSubmatch(line); found != nil {
		if text, err := strconv.Unquote(found[1]); err == nil {
			line = text
		}
	}
	return fmt.Errorf("%.500s", cmp.Or(line, "runc exited without a message"))
}

// sandboxLink is the supervisor's connection to the init process.
type sandboxLink struct {
	reports *json.Decoder
	program int // the PID on the node, or 0 if the program exited at once
	envFD   int // see runState.EnvFD
}

// launchSandbox starts the program with runc. It returns the init process, which becomes our child when runc exits.
func (s *supervisor) launchSandbox(stdout, stderr *os.File) (pid int, err error) {
	envFD, err := holdEnvironment(s.spec.Env)
	if err != nil {
		return 0, fmt.Errorf("failed to keep the environment: %w", err)
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	// Only the owner of a pipe can open it again as /dev/stdout.
	if err = errors.Join(err, stdout.Chown(s.spec.UID, -1), stderr.Chown(s.spec.UID, -1)); err != nil {
		return 0, fmt.Errorf("failed to connect the sandbox: %w", err)
	}
	socket, theirs := os.NewFile(uintptr(pair[0]), "init"), os.NewFile(uintptr(pair[1]), "supervisor")
	go func() { // A failure shows as a missing report.
		_ = json.NewEncoder(socket).Encode(execSpec{Command: append([]string{s.spec.Command}, s.spec.Args...),
			Env: s.spec.Env, WorkDir: s.spec.WorkDir})
	}()
	unix.Umask(0o022) // for the mount points
	const pidFile = "init.pid"
	runc := runcCommand(s.spec.Runc, s.dir.Name(), "run", "--detach", "--pid-file", pidFile, "--preserve-fds", "3",
		s.spec.Name)
	runc.Stderr = os.Stderr
	runc.ExtraFiles = []*os.File{theirs, stdout, stderr}
	runc.SysProcAttr.Pdeathsig = syscall.SIGKILL
	err = runc.Run()
	theirs.Close()
	reports := json.NewDecoder(io.LimitReader(socket, 1<<20))
	var started initReport
	pids := readPIDs(filepath.Join(s.dir.Name(), pidFile))
	if err != nil || len(pids) != 1 || reports.Decode(&started) != nil {
		return 0, s.sandboxFailure()
	}
	if started.Error != "" {
		return 0, &driver.StartError{Permanent: true, Err: errors.New(started.Error)}
	}
	s.sandbox = &sandboxLink{reports: reports, program: childKnownAs(pids[0], started.PID), envFD: envFD}
	return pids[0], nil
}

func (s *supervisor) sandboxFailure() error {
	if s.group.accounting().OOMKills() > 0 {
		return fmt.Errorf("out of memory while starting (limit %d MiB)", s.spec.Resources.MemoryLimit())
	}
	output, _ := s.dir.ReadFile(errorFile)
	return fmt.Errorf("failed to start the sandbox: %w", runcError(output))
}

// holdEnvironment returns a file in memory that has the format of /proc/PID/environ.
func holdEnvironment(env map[string]string) (fd int, err error) {
	var text []byte
	for _, v := range environ(env) {
		text = append(append(text, v...), 0)
	}
	if fd, err = unix.MemfdCreate("environ", unix.MFD_CLOEXEC); err == nil {
		_, err = unix.Write(fd, text)
	}
	return fd, err
}

// childKnownAs returns the child of a process that has the given PID in its own namespace, or 0.
func childKnownAs(parent, inner int) int {
	for _, pid := range children(parent) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // it may have exited
		_, rest, _ := bytes.Cut(status, []byte("\nNSpid:"))
		if ids, _, _ := bytes.Cut(rest, []byte("\n")); bytes.HasSuffix(ids, fmt.Append(nil, "\t", inner)) {
			return pid
		}
	}
	return 0
}

// exitStatus returns the program's status. The init process must have exited.
func (l *sandboxLink) exitStatus() unix.WaitStatus {
	var ended initReport
	if l.reports.Decode(&ended) != nil {
		return unix.WaitStatus(unix.SIGKILL) // The init process died first, so the kernel killed the program.
	}
	return ended.Status
}
