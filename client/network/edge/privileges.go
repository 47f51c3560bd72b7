package edge

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// unprivilegedID is the UID and GID of the edge process if the agent runs as root. Distributions don't assign this ID.
// The "nobody" user is unsuitable, because other programs that run as that user could kill the process.
const unprivilegedID = 65531

// startUnprivileged starts the command with only the capabilities that it needs to maintain its nftables table, to name
// the recipients of its calls and to open exposed ports. If that is not possible, for example because only root may
// execute the binary, the command runs as the agent's user.
func (s *Supervisor) startUnprivileged(cmd *exec.Cmd) error {
	if os.Geteuid() != 0 {
		return startWithoutNewPrivileges(cmd)
	}
	original := *cmd
	attributes := *cmd.SysProcAttr
	attributes.Credential = &syscall.Credential{Uid: unprivilegedID, Gid: unprivilegedID}
	attributes.AmbientCaps = permitted(unix.CAP_NET_ADMIN, unix.CAP_NET_RAW, unix.CAP_NET_BIND_SERVICE)
	cmd.SysProcAttr = &attributes
	err := chownFiles(filepath.Join(s.cfg.Dir, workDir))
	if err == nil { // see process.followSuccessor
		err = os.Lchown(filepath.Join(s.cfg.Dir, nextSocketFile), unprivilegedID, unprivilegedID)
	}
	if err == nil {
		err = startWithoutNewPrivileges(cmd)
	}
	if !errors.Is(err, os.ErrPermission) && !errors.Is(err, syscall.EINVAL) { // EINVAL: the ID is not mapped
		return err
	}
	s.log.Warn("running the edge process as root. To avoid this, make the cube binary executable by all users",
		"error", err)
	*cmd = original
	return startWithoutNewPrivileges(cmd)
}

// chownFiles changes the owner of a directory and its files to the unprivileged user. This is needed because root owns
// them after the data directory is restored from a backup. chownFiles doesn't follow symlinks, and skips files that
// have multiple hard links.
func chownFiles(dir string) error {
	entries, _ := os.ReadDir(dir) // ignore errors; the edge process reports inaccessible files
	for _, e := range entries {
		fd, err := unix.Open(filepath.Join(dir, e.Name()), unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if err != nil {
			continue
		}
		var info unix.Stat_t
		if unix.Fstat(fd, &info) == nil && info.Nlink == 1 {
			_ = unix.Fchownat(fd, "", unprivilegedID, unprivilegedID, unix.AT_EMPTY_PATH)
		}
		unix.Close(fd)
	}
	return os.Lchown(dir, unprivilegedID, unprivilegedID)
}

// permitted returns the subset of the given capabilities that the agent has. In a container, even root may lack some.
func permitted(capabilities ...uintptr) (have []uintptr) {
	var sets [2]unix.CapUserData
	_ = unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]) // empty on failure
	for _, c := range capabilities {
		if sets[c/32].Permitted&(1<<(c%32)) != 0 {
			have = append(have, c)
		}
	}
	return have
}

// startWithoutNewPrivileges starts a command that can't gain privileges from setuid programs. The child inherits this
// flag from the thread that starts it. The flag can't be cleared, so the thread is left locked, which makes the runtime
// discard it afterward.
func startWithoutNewPrivileges(cmd *exec.Cmd) error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread()
		err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
		if err == nil {
			err = cmd.Start()
		}
		started <- err
	}()
	return <-started
}
