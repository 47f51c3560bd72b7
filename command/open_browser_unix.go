//go:build unix

package command

import (
	"os/exec"
	"syscall"
)

// detach keeps Ctrl-C from reaching the process that cmd starts.
func detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }
