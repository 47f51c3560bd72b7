package local

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// Only root can create systemDir. Root may transfer ownership to a service account, as systemd's RuntimeDirectory
	// does.
	systemDir     = "/run/cube"
	userDirPrefix = "/tmp/cube-"
)

// Dir returns the current user's socket directory and creates it if necessary. It is /run/cube for root and for the
// user who owns that directory, and normally /tmp/cube-UID for everyone else. Other users can access the directory but
// can't write to it.
func Dir() (string, error) {
	owner, err := dirOwner(systemDir)
	canCreate := os.Geteuid() == 0 && unix.Access(filepath.Dir(systemDir), unix.W_OK) == nil
	owned := err == nil && owner == os.Geteuid()
	if canCreate || owned {
		return systemDir, prepareDir(systemDir)
	}
	// Any user can claim a name in /tmp. Try alternatives in a fixed order, so that all of a user's agents choose the
	// same directory.
	dir := userDir()
	for n := 1; ; n++ {
		if err := prepareDir(dir); err == nil || !belongsToOtherUser(dir) {
			return dir, err
		}
		dir = fmt.Sprintf("%s-%d", userDir(), n)
	}
}

func belongsToOtherUser(path string) bool {
	var info syscall.Stat_t
	return syscall.Lstat(path, &info) == nil && int(info.Uid) != os.Geteuid()
}

func userDir() string { return userDirPrefix + strconv.Itoa(os.Geteuid()) }

func prepareDir(dir string) error {
	err := os.Mkdir(dir, 0o755)
	if err == nil {
		err = os.Chmod(dir, 0o755) // A strict umask would lock out users who have been granted a role.
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("failed to create the socket directory: %w", err)
	}
	owner, err := dirOwner(dir)
	if err == nil && owner != os.Geteuid() {
		err = fmt.Errorf("it belongs to %s", UserName(owner))
	}
	if err != nil {
		return fmt.Errorf("the socket directory %s is not safe to use because %w: remove it and try again", dir, err)
	}
	return nil
}

// dirOwner returns the owner of dir. It fails if anyone else could have put a socket there.
func dirOwner(dir string) (int, error) {
	info, err := os.Lstat(dir)
	switch {
	case err != nil:
		return 0, err
	case info.Mode()&fs.ModeSymlink != 0:
		return 0, errors.New("it is a symbolic link")
	case !info.IsDir():
		return 0, errors.New("it is not a directory")
	case info.Mode().Perm()&0o022 != 0:
		return 0, errors.New("other users can write to it")
	}
	return int(info.Sys().(*syscall.Stat_t).Uid), nil
}
