package cli

import (
	"os/exec"
	"syscall"
)

// detach prevents cmd's process from receiving Ctrl-C.
func detach(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}
