package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/config"
	"cube/agent/server/core/raftnode"
	"cube/client"
	"cube/client/driver"
	"cube/client/driver/docker"
	"cube/client/network/edge"
	"cube/client/network/edge/vip"
	"cube/client/network/tunnel"
	"cube/client/storage/lease"
	"cube/client/storage/volumestore"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/signal"
)

const (
	// packageConfig is the configuration of the packaged service.
	packageConfig  = "/etc/cube"
	packageService = "cube.service"
	// removedIDFile replaces node-id while volumes are kept. A later uninstall needs the ID to find them, but a new
	// agent must not reuse it.
	removedIDFile = "uninstalled-node-id"
	// disownedID is what removedIDFile holds in a copy of a data directory. It matches nothing in Docker.
	disownedID = "copy"
	// agentStopTimeout is systemd's default.
	agentStopTimeout = 90 * time.Second
)

// Installation is what the agents of one data directory have added to this machine.
type Installation struct {
	DataDir              string
	Server, Client       bool
	ServerPID, ClientPID int      // 0 if the agent is not running
	Services             []string // systemd units
	NodeID               string
	Docker               docker.Footprint
	DockerProblem        string // why Docker's objects are unknown
	Volumes              []volumestore.Stored

	copied   bool // NodeID may belong to an agent with another directory
	noDocker bool // the node only ran other drivers
}

// FindInstallation inspects a data directory. The default is that of the package's service, or else the agent's.
func FindInstallation(ctx context.Context, dataDir string) (*Installation, error) {
	var packaged config.Config
	if os.Geteuid() == 0 && exists(packageConfig) {
		if err := packaged.LoadConfig(packageConfig); err != nil && dataDir == "" {
			return nil, fmt.Errorf("%w. To ignore the configuration, set -data-dir", err)
		}
		packaged.DataDir = cmp.Or(packaged.DataDir, config.SystemDataDir)
	}
	c := config.Config{DataDir: cmp.Or(dataDir, packaged.DataDir)}
	if err := c.CompleteDataDir(); err != nil {
		return nil, err
	}
	i := &Installation{DataDir: c.DataDir}
	i.Server = exists(i.path("server", "marker.json"))
	for _, file := range []string{"node-id", removedIDFile} {
		id, _ := os.ReadFile(i.path("client", file))
		i.NodeID = cmp.Or(i.NodeID, strings.TrimSpace(string(id)))
	}
	i.Client = i.NodeID != ""
	if !i.Server && !i.Client {
		return nil, fmt.Errorf("found no agent in %s. If it runs as root, use sudo. If it has another directory, set -data-dir", i.DataDir)
	}
	i.ServerPID = lockHolder(i.path("server", "lock"))
	i.ClientPID = lockHolder(i.path("client", "lock"))
	i.findServices(ctx, filepath.Clean(packaged.DataDir) == i.DataDir)
	if i.Client {
		i.findClientObjects(ctx)
	}
	return i, nil
}

func (i *Installation) path(names ...string) string {
	return filepath.Join(i.DataDir, filepath.Join(names...))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// lockHolder returns the process that has locked a file, or 0.
func lockHolder(path string) (pid int) {
	lock, _ := os.Stat(path)
	descriptors, _ := filepath.Glob("/proc/[0-9]*/fd/*") // the pattern is valid
	for _, fd := range descriptors {
		if target, _ := os.Readlink(fd); filepath.Base(target) != filepath.Base(path) {
			continue
		}
		file, _ := os.Stat(fd)
		info, _ := os.ReadFile(strings.Replace(fd, "/fd/", "/fdinfo/", 1))
		if os.SameFile(lock, file) && strings.Contains(string(info), "FLOCK") {
			pid, _ = strconv.Atoi(strings.Split(fd, "/")[2])
		}
	}
	return pid
}

// PIDs returns the running agents.
func (i *Installation) PIDs() []int {
	return slices.DeleteFunc(slices.Compact([]int{i.ClientPID, i.ServerPID}), func(pid int) bool { return pid == 0 })
}

// findServices finds the units whose main process is one of the agents, or would be at the next boot.
func (i *Installation) findServices(ctx context.Context, packaged bool) {
	property := func(unit, name string) string { // Without systemd, the result is empty.
		out, _ := exec.CommandContext(ctx, "systemctl", "show", "--value", "--property", name, "--", unit).Output()
		return strings.TrimSpace(string(out))
	}
	for _, pid := range i.PIDs() {
		if unit := unitOf(pid); property(unit, "MainPID") == strconv.Itoa(pid) {
			i.Services = append(i.Services, unit)
		}
	}
	if !packaged {
		return
	}
	if property(packageService, "MainPID") == "0" && property(packageService, "LoadState") == "loaded" {
		i.Services = append(i.Services, packageService)
	}
}

func unitOf(pid int) string {
	groups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	for line := range strings.FieldsSeq(string(groups)) {
		if strings.HasSuffix(line, ".service") {
			return filepath.Base(line)
		}
	}
	return packageService
}

func (i *Installation) findVolumes() {
	i.Volumes = volumestore.ListStored(i.path("client", "volumes"))
}

// CheckConsent returns an error if one of the names is not that of a volume on this machine.
func (i *Installation) CheckConsent(names []string) error {
	known := slices.Clone(i.Docker.Volumes)
	for _, v := range i.Volumes {
		known = append(known, v.Volume)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return fmt.Errorf("this machine has no data named %q. To list its data, leave out -accept-loss and -yes",
				name)
		}
	}
	return nil
}

func (i *Installation) findClientObjects(ctx context.Context) {
	i.findVolumes()
	err := i.withDocker(func(d *docker.Driver) (err error) {
		i.Docker, err = d.Footprint(ctx)
		return err
	})
	i.noDocker = err != nil && !i.mayHaveDocker()
	if err != nil && !i.noDocker {
		i.DockerProblem = err.Error()
	}
}

// mayHaveDocker reports whether an engine that doesn't answer may just be down, rather than not installed.
func (i *Installation) mayHaveDocker() bool {
	installed := func(program string) bool {
		_, err := exec.LookPath(program)
		return err == nil
	}
	used, _ := os.ReadDir(i.path("client", "docker"))
	return len(used) > 0 || os.Getenv("DOCKER_HOST") != "" ||
		slices.ContainsFunc([]string{"docker", "dockerd", "podman"}, installed)
}

// usedDrivers leaves out Docker if the machine has none.
func (i *Installation) usedDrivers(all config.DriverFactory) config.DriverFactory {
	return func(owner driver.Owner) ([]driver.Driver, error) {
		drivers, err := all(owner)
		return slices.DeleteFunc(drivers, func(d driver.Driver) bool { return i.noDocker && d.Name() == "docker" }), err
	}
}

func (i *Installation) withDocker(use func(*docker.Driver) error) error {
	d, err := docker.New(docker.Config{Owner: driver.Owner{NodeID: i.NodeID}, DataDir: i.path("client", "docker")})
	if err != nil {
		return err
	}
	return errors.Join(use(d), d.Close())
}

// OtherServers calls raftnode.OtherServers. The server must not be running.
func (i *Installation) OtherServers() (others int, member bool, err error) {
	return raftnode.OtherServers(i.path("server"))
}

// Remove stops the agents and removes everything, and announces each step. The state goes last, so that a failed call
// can be repeated. If force is set, instances that can't be stopped are no reason to fail. Volumes stay, with their
// records and their trash, unless they are named.
func (i *Installation) Remove(ctx context.Context, volumes []string, force bool, announce func(step string)) error {
	announce("Stopping the agent")
	for _, unit := range i.Services {
		if out, err := exec.CommandContext(ctx, "systemctl", "disable", "--now", unit).CombinedOutput(); err != nil {
			return fmt.Errorf("failed to disable %s: %s", unit, strings.TrimSpace(string(out)))
		}
	}
	for _, pid := range i.PIDs() { // The user may have taken long to confirm, so check that it is still the agent.
		if pid == lockHolder(i.path("client", "lock")) || pid == lockHolder(i.path("server", "lock")) {
			terminate(ctx, pid)
		}
	}
	for _, role := range []string{"client", "server"} {
		lock, err := takeLock(i.path(role, "lock"))
		if err != nil {
			return err
		}
		defer lock.Close()
	}
	if i.Client {
		announce("Removing instances, networks and images")
		if err := i.removeInstances(ctx, volumes); err != nil && !force {
			return fmt.Errorf("%w. To leave the instances and remove the rest, use -force", err)
		}
		announce("Removing the edge process, the tunnel and the firewall rules")
		if err := i.removeNetwork(ctx); err != nil {
			return err
		}
	}
	announce("Deleting the state")
	err := i.removeState(volumes)
	if errors.Is(err, os.ErrPermission) { // Containers write files as other users.
		return fmt.Errorf("%w. Run the command again with sudo and -data-dir %s", err, i.DataDir)
	}
	return err
}

// terminate asks an agent to stop, and waits for it. To learn whether it has stopped, call takeLock.
func terminate(ctx context.Context, pid int) {
	ctx, cancel := context.WithTimeout(ctx, agentStopTimeout)
	defer cancel()
	_ = syscall.Kill(pid, syscall.SIGTERM)
	for ctx.Err() == nil && exists(fmt.Sprintf("/proc/%d/exe", pid)) { // A zombie has no program.
		signal.Pause(ctx, 20*time.Millisecond)
	}
}

// takeLock keeps agents from starting. It returns nil if there is no such file.
func takeLock(path string) (*os.File, error) {
	lock, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err == nil && syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		lock.Close()
		return nil, fmt.Errorf("an agent still uses %s. Stop it, and try again", filepath.Dir(path))
	}
	return lock, err
}

func (i *Installation) removeInstances(ctx context.Context, volumes []string) error {
	dir := i.path("client")
	all := func(string) bool { return true }
	err := client.StopInstances(ctx, dir, i.usedDrivers(hostDrivers(dir, "", all, nil, hclog.NewNullLogger())))
	if errors.Is(err, client.ErrCopied) {
		i.Docker = docker.Footprint{}
		i.copied = true
		return fmt.Errorf("%w, so its instances may belong to another agent", err)
	}
	if i.noDocker {
		return err
	}
	dockerErr := i.withDocker(func(d *docker.Driver) error { return d.RemoveFootprint(ctx, volumes) })
	return cmp.Or(err, dockerErr)
}

func (i *Installation) removeNetwork(ctx context.Context) error {
	lease.Process{ClientDir: i.path("client")}.Stop()
	if _, err := edge.Stop(edgeDir(i.DataDir)); err != nil || os.Geteuid() != 0 {
		return err
	}
	return errors.Join(tunnel.Uninstall(tunnelDir(i.DataDir)), vip.Uninstall(ctx, vip.Config{Dir: edgeDir(i.DataDir)}))
}

// removeState leaves alone whatever else is in the data directory.
func (i *Installation) removeState(volumes []string) error {
	if i.Server {
		if err := dirtree.Remove(i.path("server")); err != nil {
			return err
		}
	}
	if i.Client {
		if err := i.removeClientState(volumes); err != nil {
			return err
		}
	}
	_ = syscall.Rmdir(i.DataDir) // only succeeds if it is empty
	return nil
}

func (i *Installation) removeClientState(volumes []string) error {
	_ = os.Rename(i.path("client", "node-id"), i.path("client", removedIDFile)) // missing the second time
	for _, v := range i.Volumes {
		if slices.Contains(volumes, v.Volume) {
			if err := v.Erase(); err != nil {
				return err
			}
		}
	}
	volumestore.RemoveIfEmpty(i.path("client", "volumes"))
	// Only the state shows that this directory is a copy, and the state is deleted next. So forget the node's ID, or
	// another uninstall would remove the original's Docker objects.
	if i.copied {
		if err := os.WriteFile(i.path("client", removedIDFile), []byte(disownedID), 0o600); err != nil {
			return err
		}
	}
	entries, err := os.ReadDir(i.path("client"))
	for _, e := range entries {
		if e.Name() != removedIDFile && e.Name() != "volumes" {
			removeErr := dirtree.Remove(i.path("client", e.Name()))
			err = cmp.Or(err, removeErr)
		}
	}
	if err != nil {
		return err
	}
	kept := func(name string) bool { return !slices.Contains(volumes, name) }
	if exists(i.path("client", "volumes")) || slices.ContainsFunc(i.Docker.Volumes, kept) {
		return nil
	}
	return dirtree.Remove(i.path("client"))
}
