// Package sandbox runs programs in a sandbox that runc builds. It has the exec driver, and the java and qemu drivers
// build on it. See DESIGN.md.
package sandbox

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
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/cgroup"
	"cube/client/driver/supervised"
	"cube/internal/model"
)

// A sandbox's run directory is also its OCI bundle, and has these entries.
const (
	bundleFile = "config.json"
	rootName   = "root" // mount points, and a few small files in etc
	homeName   = "home" // HomeDir
	errorFile  = "runc.log"
	runcName   = "runc" // runc's state, which thus goes away with the run
)

// Driver is a sandboxed driver.
type Driver struct {
	*supervised.Driver
	program Program
}

// isolation implements supervised.Isolation.
type isolation struct {
	program    Program
	executable string
	hidden     []string
	users      sandboxUsers
	log        hclog.Logger
}

// settings is the content of supervised.Spec.Sandbox.
type settings struct {
	Runc       string // its path
	Name       string // what runc calls the sandbox
	UID        int
	Attachment driver.Attachment
}

// New returns a driver that runs p in a sandbox. The sandbox doesn't see the hidden directories, even if they are under
// /usr. A node's sandboxed drivers must have their Config.Dir in the same parent directory, where they share the user
// IDs.
func New(c supervised.Config, p Program, hidden ...string) (*Driver, error) {
	parent := filepath.Dir(c.Dir)
	i := &isolation{program: p, hidden: append([]string{parent}, hidden...),
		log:   cmp.Or(c.Logger, hclog.NewNullLogger()),
		users: sandboxUsers{dir: filepath.Join(parent, "sandbox-users"), node: c.Owner.NodeID}}
	c.Isolation = i
	d, err := supervised.New(c)
	if err != nil {
		return nil, err
	}
	i.executable = d.Executable()
	return &Driver{d, p}, nil
}

// Supervise is supervised.Supervise with sandboxes.
func Supervise(args []string) int {
	switch strings.Join(args, " ") {
	case initFlag:
		return runInit()
	case joinFlag:
		return joinSandbox()
	}
	return supervised.Supervise(args, launch)
}

func (i *isolation) Name() string { return i.program.Name() }

func (i *isolation) Fingerprint(ctx context.Context) api.DriverInfo {
	if err := i.checkMachine(); err != nil {
		return api.DriverInfo{Reason: err.Error()}
	}
	return i.program.Fingerprint(ctx)
}

// findRunc never uses a task's PATH, because runc runs as root.
func findRunc() (string, error) {
	path, err := supervised.LookPath("runc", os.Getenv("PATH")+":"+supervised.DefaultPath, "/")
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

// checkMachine returns why this machine can't run sandboxes.
func (i *isolation) checkMachine() error {
	if _, err := findRunc(); err != nil {
		return err
	}
	if os.Geteuid() != 0 {
		return errors.New("the agent must run as root to isolate programs")
	}
	if supervised.CgroupVersion(cgroup.Root) == "" {
		return fmt.Errorf("%s is not writable, so limits can't be enforced", cgroup.Root)
	}
	if info, err := os.Stat(i.executable); err == nil && info.Mode()&0o001 == 0 {
		return fmt.Errorf("sandboxes can't run the agent's executable: run 'chmod 755 %s'", i.executable)
	}
	return nil
}

// Prepare turns the run directory into a bundle.
func (i *isolation) Prepare(ctx context.Context, dir string, c *driver.Config, s *supervised.Spec) error {
	runc, err := findRunc()
	if err != nil {
		return err
	}
	if c.User != "" {
		return fmt.Errorf("the %s driver chooses the user itself: remove user", i.Name())
	}
	home := filepath.Join(dir, homeName)
	user, err := i.users.reserveFor(c)
	if err != nil {
		return retryable(err)
	}
	if err := os.Mkdir(home, 0o700); err != nil {
		return retryable(err)
	}
	command, err := i.program.Command(ctx, c, home)
	if err != nil {
		return err
	}
	if err := user.takeFiles(ctx, c, home); err != nil {
		return retryable(err)
	}
	if err := writeRoot(filepath.Join(dir, rootName), user, c); err != nil {
		return retryable(fmt.Errorf("failed to create the sandbox's root: %w", err))
	}
	config, err := i.ociConfig(dir, s.Name, user, c, command)
	if err != nil {
		return err
	}
	text, err := json.Marshal(config)
	if err != nil {
		return retryable(err)
	}
	if err := os.WriteFile(filepath.Join(dir, bundleFile), text, 0o600); err != nil {
		return retryable(err)
	}
	env := map[string]string{"PATH": supervised.DefaultPath, "HOME": HomeDir, "USER": userName, "LANG": "C.UTF-8"}
	maps.Copy(env, command.Env)
	if _, isGuest := i.program.(Guest); !isGuest { // the variables are for the guest, and must not steer its emulator
		maps.Copy(env, c.Env)
	}
	s.Command, s.Args = command.Args[0], command.Args[1:]
	s.Env = env
	s.WorkDir = cmp.Or(c.WorkDir, HomeDir)
	s.Sandbox, err = json.Marshal(settings{Runc: runc, Name: s.Name, UID: user.uid, Attachment: c.Attachment})
	return err
}

func retryable(err error) error { return &driver.StartError{Failure: model.FailureStart, Err: err} }

func (i *isolation) Shutdown(ctx context.Context, dir string) bool {
	guest, isGuest := i.program.(Guest)
	if !isGuest {
		return false
	}
	err := guest.Shutdown(ctx, filepath.Join(dir, homeName))
	if err != nil {
		i.log.Warn("failed to shut down the guest; sending the stop signal", "dir", dir, "error", err)
	}
	return err == nil
}
