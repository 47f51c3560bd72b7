package edge

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"cube/internal/lib/hang"
)

// makeDir creates the directory, but not its parents, to avoid recreating a deleted data directory.
func (s *Supervisor) makeDir() error {
	for _, dir := range []string{s.cfg.Dir, filepath.Join(s.cfg.Dir, workDir)} {
		if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
	}
	return os.Chmod(s.cfg.Dir, 0o711) // lets the unprivileged process check that its socket is still there
}

// spawn starts a process and makes it the current one once it is serving. A failed spawn has no side effects.
func (s *Supervisor) spawn(ctx context.Context, in startup, listeners socketFiles) error {
	if err := s.makeDir(); err != nil {
		return err
	}
	next := filepath.Join(s.cfg.Dir, nextSocketFile)
	defer os.Remove(next)
	log, err := os.OpenFile(s.LogPath(), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	dir, err := os.Open(s.cfg.Dir)
	if err != nil {
		return err
	}
	defer dir.Close()
	control, err := bindControl(s.cfg.Dir)
	if err != nil {
		return err
	}
	defer control.Close()
	_, _ = boundedLog{log}.Write(nil) // trim the log here, in case the process crashes at startup
	files := []*os.File{dir, control}
	for key, f := range listeners {
		in.Sockets = append(in.Sockets, key)
		files = append(files, f)
	}
	// Pass the directory as an argument so that operators can tell which agent the process belongs to.
	cmd := exec.Cmd{Path: s.cfg.Executable, Args: []string{os.Args[0], "edge", "run", s.cfg.Dir}, Dir: "/",
		Env: runtimeEnv(), Stderr: log, ExtraFiles: files, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	process, err := s.startAndWait(ctx, cmd, &in)
	if err != nil {
		return err
	}
	err = changeSocketFile(s.cfg.Dir, func() error { return os.Rename(next, filepath.Join(s.cfg.Dir, socketFile)) })
	if err != nil {
		return err // the process exits once it notices that its socket is gone
	}
	raiseFileLimit(process.Pid)
	_ = os.WriteFile(filepath.Join(s.cfg.Dir, pidFile), []byte(strconv.Itoa(process.Pid)+"\n"), 0o600)
	return nil
}

// startAndWait starts the command, sends it the startup message and waits until it is ready.
func (s *Supervisor) startAndWait(ctx context.Context, cmd exec.Cmd, in *startup) (*os.Process, error) {
	output, stdout, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer output.Close()
	stdin, input, err := os.Pipe()
	if err == nil {
		cmd.Stdin, cmd.Stdout = stdin, stdout
		err = s.startUnprivileged(&cmd)
	}
	stdin.Close()
	stdout.Close()
	if err != nil {
		input.Close()
		return nil, err
	}
	go func() { // This goroutine runs until the process exits, so it may outlive the Supervisor.
		_ = cmd.Wait()
		input.Close()
	}()
	// Let a healthy process finish starting even if the agent is stopping. Killing it would leave its rules behind.
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopTimeout, func() { output.Close() }) })()
	watched := func(pipe *os.File) hang.Conn {
		return hang.Conn{Stream: pipe, PID: cmd.Process.Pid, Limit: callTimeout}
	}
	_ = json.NewEncoder(watched(input)).Encode(in) // any failure surfaces when reading the response
	answer, _ := io.ReadAll(io.LimitReader(watched(output), 1024))
	if string(answer) != readyMessage {
		_ = cmd.Process.Kill() // the process has usually exited already
		return nil, errors.New(cmp.Or(string(answer), "the process exited or hung during startup"))
	}
	return cmd.Process, nil
}

// bindControl creates nextSocketFile; see process.listenControl.
func bindControl(dir string) (*os.File, error) {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), nextSocketFile)
	err = withShortPath(dir, nextSocketFile, func(path string) error {
		if err := unix.Fchmod(fd, 0o600); err != nil {
			return err
		}
		return unix.Bind(fd, &unix.SockaddrUnix{Name: path})
	})
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("failed to create a socket in %s: %w", dir, err)
	}
	return f, nil
}
