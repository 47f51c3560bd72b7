package docker

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"cube/client/driver"
)

const resolvConf = "/etc/resolv.conf"

// resolvConfOf returns the path on the host of a container's resolv.conf.
func resolvConfOf(c *driver.Config) string {
	return filepath.Join(c.Dir, strings.TrimSuffix("resolv.conf."+c.Key.Part, "."))
}

// mountResolvConf gives a container a file with the DNS settings in h. On any network but the default one, Docker's own
// file names a forwarder inside dockerd, which fails while the engine hangs or restarts. That forwarder is the fallback
// if the file can't be used. Sidecars get the file from Docker, along with the network.
func (d *Driver) mountResolvConf(h *container.HostConfig, c *driver.Config) {
	site := d.site.Load() // ownBridge has asked.
	unreadable := d.network.noMount.Load() || (site != nil && site.usernsRemap)
	if unreadable || len(passedOptions(c.Options).list("dns")) > 0 {
		return
	}
	bound := slices.ContainsFunc(h.Binds, func(entry string) bool { return hostPathDestination(entry) == resolvConf })
	mounted := slices.ContainsFunc(h.Mounts, func(m mount.Mount) bool { return path.Clean(m.Target) == resolvConf })
	if bound || mounted { // The task has a file of its own.
		return
	}
	file := resolvConfOf(c)
	content := []byte(driver.ResolvConf(h.DNS[0], h.DNSSearch, h.DNSOptions))
	if err := writeResolvConf(file, content); err != nil {
		d.log.Warn("failed to write resolv.conf", "container", d.name(c), "error", err)
		return
	}
	h.Mounts = append(h.Mounts, mount.Mount{Type: mount.TypeBind, Source: file, Target: resolvConf,
		ReadOnly: h.ReadonlyRootfs})
}

func writeResolvConf(file string, content []byte) error {
	// An earlier container may still have the old file, and could stall a write with a lease.
	if err := os.RemoveAll(file); err != nil {
		return err
	}
	if err := os.WriteFile(file, content, 0o644); err != nil {
		return err
	}
	return os.Chmod(file, 0o644)
}
