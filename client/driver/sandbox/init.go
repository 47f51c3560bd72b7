package sandbox

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"syscall"

	"cube/client/driver/supervised"

	"golang.org/x/sys/unix"
)

const (
	// initFlag makes `cube supervise` act as a sandbox's first process.
	initFlag = "-init"
	// sandboxUmask lets the jobs of a namespace write to each other's files in a volume that they share.
	sandboxUmask = 0o002
)

// initReport is what the init process tells the supervisor: once after the start, and once after the exit.
type initReport struct {
	Error  string
	PID    int // in the sandbox
	Status unix.WaitStatus
}

// runInit implements `cube supervise -init`. It starts the program and reaps orphans. It exits with the program or the
// supervisor, and the kernel then kills everything in the sandbox. Signals go straight to the program.
func runInit() int {
	const socketFD, stdoutFD, stderrFD = 3, 4, 5
	for fd := socketFD; fd <= stderrFD; fd++ {
		unix.CloseOnExec(fd)
	}
	// The program runs as the same user. It can't open this process's files in /proc unless this process is dumpable.
	dumpableErr := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0)
	nonblockErr := unix.SetNonblock(socketFD, true)
	if dumpableErr != nil || nonblockErr != nil {
		return 1
	}
	socket := os.NewFile(socketFD, "supervisor")
	reports := json.NewEncoder(socket) // Writes only fail if the supervisor is gone.
	var e supervised.ExecSpec
	if json.NewDecoder(socket).Decode(&e) != nil {
		return 1
	}
	go func() {
		_, _ = io.Copy(io.Discard, socket)
		os.Exit(1)
	}()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT)
	reserveThreads(3)
	path, failed := prepareCommand(&e)
	if failed != nil {
		_ = reports.Encode(initReport{Error: failed.Text})
		return 1
	}
	program, err := syscall.ForkExec(path, e.Command, &syscall.ProcAttr{Env: supervised.Environ(e.Env),
		Files: []uintptr{0, stdoutFD, stderrFD}, Sys: &syscall.SysProcAttr{Setsid: true}})
	if err != nil {
		_ = reports.Encode(initReport{Error: supervised.NotRunnable(e.Command[0], err).Text})
		return 1
	}
	_ = reports.Encode(initReport{PID: program})
	for {
		var status unix.WaitStatus
		if pid, _ := unix.Wait4(-1, &status, 0, nil); pid == program {
			_ = reports.Encode(initReport{Status: status})
			return 0
		}
	}
}

// reserveThreads leaves the Go runtime with n idle threads. It would crash if it needed one at the process limit.
func reserveThreads(n int) {
	var locked, done sync.WaitGroup
	locked.Add(n)
	for range n {
		done.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			locked.Done()
			locked.Wait()
		})
	}
	done.Wait()
}

// prepareCommand sets up what the command inherits from this process, and returns the path of its program.
func prepareCommand(e *supervised.ExecSpec) (string, *supervised.ExecError) {
	unix.Umask(sandboxUmask)
	supervised.SetFileLimit()
	path, failed := e.Locate()
	if failed != nil {
		failed.Text = fmt.Sprintf("%s (the sandbox only has the node's /usr, artifacts and volumes)", failed.Text)
	}
	return path, failed
}
