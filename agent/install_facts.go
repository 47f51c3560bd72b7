package agent

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"

	"cube/agent/config"
	"cube/api"
	"cube/internal/model"
	"cube/internal/protocol/identity"
)

// ReadInstallFacts describes this machine as the package's service would find it. It needs root, and changes nothing.
func ReadInstallFacts() (*model.InstallFacts, error) {
	var c config.Config
	files, _ := filepath.Glob(packageConfig + "/*.hcl") // The pattern is valid.
	if len(files) > 0 {
		if err := c.LoadConfig(packageConfig); err != nil {
			return nil, err
		}
	}
	host, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	f := &model.InstallFacts{Name: cmp.Or(c.Name, host), HostName: host,
		DataDir: cmp.Or(c.DataDir, config.SystemDataDir), Join: c.Join,
		Configured: c.Server.Enabled || c.Client.Enabled, Client: c.Client.Enabled, Edge: c.Edge.Enabled,
		WebPorts: []int{cmp.Or(c.Edge.HTTPPort, 80), cmp.Or(c.Edge.HTTPSPort, 443)}}
	for _, wanted := range []string{"/etc/fstab", usedMounts} { // Without its disk, a member would look new.
		if err := checkDataDisk(f.DataDir, wanted, currentMounts); err != nil {
			return nil, err
		}
	}
	f.Address, f.PublicAddress = c.DefaultAddresses()
	if engine, err := net.Dial("unix", "/run/docker.sock"); err == nil {
		f.Docker = engine.Close() == nil
	}
	for _, role := range []api.Role{api.RoleServer, api.RoleClient} {
		if err := addRole(f, role); err != nil {
			return nil, err
		}
	}
	hasRun := exists(filepath.Join(f.DataDir, string(api.RoleClient), identity.FileName))
	if !hasRun && f.Cluster == "" { // Otherwise, the agent or its edge process may have them.
		f.TakenPorts = takenPorts(append([]int{config.DefaultRPCPort, config.DefaultGossipPort}, f.WebPorts...))
	}
	return f, nil
}

// addRole adds what the data directory says about the server or the client.
func addRole(f *model.InstallFacts, role api.Role) error {
	dir := filepath.Join(f.DataDir, string(role))
	pid := lockHolder(filepath.Join(dir, "lock"))
	groups, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid)) // This fails if there is no such process.
	if err == nil && !strings.Contains(string(groups), "/"+packageService+"\n") {
		f.OtherAgent = pid
	}
	credentials, err := identity.Load(dir, role)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || !credentials.Joined() {
		return err
	}
	self := credentials.Self()
	f.Cluster = cmp.Or(f.Cluster, self.Cluster)
	if role == api.RoleServer {
		f.ServerID = self.ID
	} else {
		f.NodeID = self.ID
	}
	return nil
}

func takenPorts(ports []int) (taken []int) {
	for _, port := range ports {
		if l, err := net.Listen("tcp", fmt.Sprint(":", port)); err != nil {
			taken = append(taken, port)
		} else {
			l.Close()
		}
	}
	return taken
}
