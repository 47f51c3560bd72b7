package supervised

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"cube/client/driver"
)

// DefaultPath is used as PATH if neither the task nor the agent defines one.
const DefaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// inheritedEnv lists the variables that programs inherit from the agent's environment. Other variables are withheld
// because they may contain secrets.
var inheritedEnv = [...]string{"PATH", "HOME", "LANG", "TZ", "TMPDIR"}

// prepareOnHost sets the command of a program that has no sandbox.
func prepareOnHost(c *driver.Config, s *Spec) error {
	env := map[string]string{"PATH": DefaultPath}
	for _, k := range inheritedEnv {
		if v, ok := os.LookupEnv(k); ok {
			env[k] = v
		}
	}
	dir := c.WorkDir
	if dir != "" && !isDir(dir) {
		return fmt.Errorf("work_dir %s is not a directory on this node", dir)
	}
	if c.User != "" {
		who, _, _ := bytes.Cut([]byte(c.User), []byte(":"))
		u, err := lookupUser(string(who))
		if err != nil {
			return err
		}
		home := u.HomeDir
		if !isDir(home) {
			// Fall back to the root directory, as a login shell does. Service accounts such as "nobody" often have no
			// home directory.
			home = "/"
		}
		env["HOME"] = home
		env["USER"] = u.Username
		env["LOGNAME"] = u.Username
		if dir == "" {
			// Default to the home directory because only the agent's user can access the allocation directory.
			dir = home
		}
	}
	maps.Copy(env, c.Env)
	if dir == "" {
		dir = filepath.Join(c.Dir, "work")
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return fmt.Errorf("failed to create working directory: %w", err)
		}
	}
	s.Command, s.Args = c.Command, c.Args
	s.Env = env
	s.User = c.User
	if slices.ContainsFunc(c.Volumes, func(v driver.Volume) bool { return v.Source != "" && !v.Configured }) {
		s.Groups = []uint32{driver.VolumeGroup}
	}
	s.WorkDir = dir
	return nil
}

// isDir reports whether path is a directory. It returns true if the agent lacks permission to check.
func isDir(path string) bool {
	i, err := os.Stat(path)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)
	}
	return i.IsDir()
}

// Environ returns env in the format of os.Environ.
func Environ(env map[string]string) []string {
	list := make([]string, 0, len(env))
	for k, v := range env {
		list = append(list, k+"="+v)
	}
	return list
}
