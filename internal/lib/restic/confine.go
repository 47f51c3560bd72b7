package restic

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// confinedRoot is where the program's root directory is mounted, in a namespace of its own. Covering a directory that
// every machine has leaves nothing to clean up, and works on a full disk.
const confinedRoot = "/sys"

// onOwnThread calls f on a thread that ends with it. Both a mount namespace and a child's death signal belong to a
// thread.
func onOwnThread(f func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() != unix.Getpid() {
			result <- f()
			return
		}
		// This is the main thread. It can't end, and /proc/self shows its namespace. Keep it locked, so that the next
		// attempt gets another thread.
		defer runtime.UnlockOSThread()
		result <- onOwnThread(f)
	}()
	return <-result
}

// confine builds a root directory with nothing but dir, the program, the system's libraries and temporary files in
// memory. Symbolic links then can't lead to the host's files. That matters because a task can replace a directory with
// a link while restic reads it, and a snapshot can have a link where restic will write.
func (s *session) confine(dir *directory) error {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("the agent may not create a mount namespace: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return err
	}
	if err := unix.Mount("tmpfs", confinedRoot, "tmpfs", unix.MS_NODEV|unix.MS_NOSUID, "mode=700,size=2g"); err != nil {
		return err
	}
	for _, libraries := range []string{"/lib", "/lib64", "/usr/lib", "/usr/lib64", "/nix/store"} {
		if err := bind(libraries, libraries, unix.MS_RDONLY); err != nil && !os.IsNotExist(err) {
			return err
		}
	}
	if err := bind(s.program, "/restic", unix.MS_RDONLY); err != nil {
		return err
	}
	s.root = confinedRoot
	s.program = "/restic"
	s.dir = "/volume"
	s.temp = "/tmp"
	flags := uintptr(unix.MS_NOEXEC)
	if !dir.writable {
		flags |= unix.MS_RDONLY | unix.MS_REC
	}
	if err := bind(dir.path, s.dir, flags); err != nil {
		return err
	}
	if dir.copies != "" {
		s.copies = "/copies"
		if err := bind(dir.copies, s.copies, unix.MS_NOEXEC|unix.MS_RDONLY); err != nil {
			return err
		}
	}
	return os.Mkdir(confinedRoot+s.temp, 0o700)
}

// bind mounts a file or directory in the confined root.
func bind(source, target string, flags uintptr) error {
	info, err := os.Stat(source)
	if err != nil {
		return err
	}
	target = confinedRoot + target
	if info.IsDir() {
		err = os.MkdirAll(target, 0o700)
	} else {
		err = os.WriteFile(target, nil, 0o600)
	}
	if err == nil {
		err = unix.Mount(source, target, "", unix.MS_BIND|flags&unix.MS_REC, "")
	}
	if err == nil {
		err = unix.Mount("", target, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_NODEV|unix.MS_NOSUID|flags, "")
	}
	if err != nil {
		return fmt.Errorf("failed to mount %s: %w", source, err)
	}
	return nil
}
