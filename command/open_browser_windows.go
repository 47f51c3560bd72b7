package command

import (
	"os/exec"
	"syscall"
)

// detach keeps Ctrl-C from reaching the process that cmd starts.
func detach(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}
