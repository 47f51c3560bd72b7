package supervised

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"

	"cube/client/driver"
	"cube/client/driver/cgroup"
	"cube/internal/lib/priority"
)

// uncontainedNice gives a program that has no cgroup a third of the agent's weight for each busy thread.
const uncontainedNice = 5

// SetFileLimit sets the limit on open files that this process's commands inherit. Go would give them the soft limit
// that the agent was started with, which is usually 1,024.
func SetFileLimit() {
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		files.Cur = min(files.Max, driver.OpenFiles)
		_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &files)
	}
}

// startUnprotected starts the program without the CPU priority and OOM protection that the supervisor inherits from the
// agent. The supervisor briefly sets its own OOM score to the program's, so that the program inherits it. Setting the
// score after the start would miss the program's first children.
func (s *supervisor) startUnprotected(command *exec.Cmd) error {
	SetFileLimit()
	if len(s.group.dirs) == 0 {
		_ = unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), uncontainedNice) // fails if it is nicer already
	}
	self := os.Getpid()
	own := priority.Score(self)
	if err := priority.SetScore(self, cgroup.StartScore(s.spec.Resources)); err != nil {
		fmt.Fprintln(os.Stderr, "supervise: failed to set the out-of-memory score:", err)
	}
	defer priority.SetScore(self, own)
	return command.Start()
}
