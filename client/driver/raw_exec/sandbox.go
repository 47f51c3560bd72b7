package rawexec

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/cgroup"
)

// A sandbox's run directory is also its OCI bundle, and has these entries.
const (
	bundleFile = "config.json"
	rootName   = "root" // mount points, and a few small files in etc
	homeName   = "home" // HomeDir
	runcName   = "runc" // runc's state, which thus goes away with the run
)

// NewSandbox returns a driver that runs p in a sandbox. A node's sandboxed drivers must have their Config.Dir in the
// same parent directory, where they share the user IDs.
func NewSandbox(c Config, p Program) (*Driver, error) {
	d, err := New(c)
	if err != nil {
		return nil, err
	}
	d.program = p
	d.hidden = append([]string{filepath.Dir(c.Dir)}, c.Hidden...)
	d.users = sandboxUsers{dir: filepath.Join(filepath.Dir(c.Dir), "sandbox-users"), node: c.Owner.NodeID}
	return d, nil
}

// findRunc never uses a task's PATH, because runc runs as root.
func findRunc() (string, error) {
	path, err := lookPath("runc", os.Getenv("PATH")+":"+defaultPath, "/")
	if err != nil {
		return "", errors.New("runc is not installed: install the runc package")
	}
	return filepath.Abs(path)
}

// runcVersion returns the version of the runc that sandboxes use, or "unknown".
func runcVersion(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	version := "unknown"
	if runc, err := findRunc(); err == nil {
		out, _ := exec.CommandContext(ctx, runc, "--version").Output()
		_, _ = fmt.Sscanf(string(out), "runc version %64s", &version)
	}
	return version
}

// checkSandbox returns why this machine can't run sandboxes.
func (d *Driver) checkSandbox() error {
	if _, err := findRunc(); err != nil {
		return err
	}
	if os.Geteuid() != 0 {
		return errors.New("the agent must run as root to isolate programs")
	}
	if cgroupVersion(cgroup.Root) == "" {
		return fmt.Errorf("%s is not writable, so limits can't be enforced", cgroup.Root)
	}
	if i, err := os.Stat(d.executable); err == nil && i.Mode()&0o001 == 0 {
		return fmt.Errorf("sandboxes can't run the agent's executable: run 'chmod 755 %s'", d.executable)
	}
	return nil
}

// prepareSandbox turns an empty run directory into a bundle, and returns the supervisor's spec.
func (d *Driver) prepareSandbox(ctx context.Context, dir string, c *driver.Config) (*spec, error) {
	runc, err := findRunc()
	if err != nil {
		return nil, err
	}
	if c.User != "" {
		return nil, fmt.Errorf("the %s driver chooses the user itself: remove user", d.Name())
	}
	home := filepath.Join(dir, homeName)
	user, err := d.users.of(c)
	if err = cmp.Or(err, os.Mkdir(home, 0o700)); err != nil {
		return nil, startError(false, err)
	}
	command, err := d.program.Command(ctx, c, home)
	if err != nil {
		return nil, err
	}
	if err := user.takeFiles(ctx, c, home); err != nil {
		return nil, startError(false, err)
	}
	if err := writeRoot(filepath.Join(dir, rootName), user, c); err != nil {
		return nil, startError(false, fmt.Errorf("failed to create the sandbox's root: %w", err))
	}
	config, err := d.ociConfig(dir, user, c, command)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(config)
	if err = cmp.Or(err, os.WriteFile(filepath.Join(dir, bundleFile), text, 0o600)); err != nil {
		return nil, startError(false, err)
	}
	env := map[string]string{"PATH": defaultPath, "HOME": HomeDir, "USER": userName, "LANG": "C.UTF-8"}
	maps.Copy(env, command.Env)
	if _, isGuest := d.program.(Guest); !isGuest { // the variables are for the guest, and must not steer its emulator
		maps.Copy(env, c.Env)
	}
	return &spec{
		Labels: labelsOf(c), Name: d.runName(c.Key), Command: command.Args[0], Args: command.Args[1:], Env: env,
		WorkDir: cmp.Or(c.WorkDir, HomeDir), Resources: c.Resources, LogSize: d.logSize, Logs: logFiles,
		Runc: runc, UID: user.uid,
	}, nil
}

// shutDownGuest reports whether the instance is a guest that has been asked to stop.
func (d *Driver) shutDownGuest(ctx context.Context, h driver.Handle) bool {
	guest, isGuest := d.program.(Guest)
	home, ok := d.archive.Dir(h.Key.Allocation)
	if !isGuest || !ok {
		return false
	}
	err := guest.Shutdown(ctx, filepath.Join(runDir(home, h.Key.Restarts), homeName))
	if err != nil {
		d.log.Warn("failed to shut down the guest; sending the stop signal", "run", d.runName(h.Key), "error", err)
	}
	return err == nil
}

// checkEnter returns an error if commands can't run in the driver's instances.
func (d *Driver) checkEnter() error {
	if _, ok := d.program.(Guest); ok {
		return api.Errorf(api.CodeNotSupported,
			"the %s driver can't run commands in a virtual machine or copy its files: use SSH", d.Name())
	}
	return nil
}
