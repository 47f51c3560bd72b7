package doctor

import (
	"fmt"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/internal/model"
)

// engines returns the nodes whose container engine has responded.
func (f *Facts) engines() []*Machine {
	return slices.DeleteFunc(responding(f.Nodes), func(m *Machine) bool { return m.Facts.Engine == nil })
}

func dockerAttribute(m *Machine, name string) string {
	return m.Node.Drivers[api.DefaultDriver].Attributes[name]
}

// checkDockerVersion warns about outdated engines. It compares API versions, because engines other than Docker have
// their own version numbers. If an engine is too old to be supported, the driver is unhealthy and checkNodeHealth
// reports it.
func checkDockerVersion(f *Facts, found *findings) {
	old := warning("Docker is outdated", "Docker 19.03 no longer gets security fixes and lacks cgroup v2 support.",
		"Drain the node with 'cube node drain', and install a current Docker Engine.")
	for _, m := range f.engines() {
		if dockerAttribute(m, "api_version") == "1.40" {
			found.add(old, m.Name, "version %s", dockerAttribute(m, "version"))
		}
	}
}

func checkRuncVersion(f *Facts, found *findings) {
	old := warning("runc has known container escapes",
		"A hostile image or task may be able to take over the node (CVE-2025-31133).",
		"Install runc 1.2.8, 1.3.3 or later. If your distribution has patched its version, skip this check with '-ignore runc-version'.")
	vulnerable := func(version string) bool {
		var minor, patch int
		if _, err := fmt.Sscanf(version, "1.%d.%d", &minor, &patch); err != nil {
			return false
		}
		switch minor {
		case 2:
			return patch < 8
		case 3:
			return patch < 3
		}
		return minor < 2
	}
	for _, m := range responding(f.Nodes) {
		version := m.Node.Drivers["exec"].Attributes["runc"]
		if !vulnerable(version) && m.Facts.Engine != nil { // Docker may have its own copy
			version = m.Facts.Engine.RuncVersion
		}
		if vulnerable(version) {
			found.add(old, m.Name, "version %s", version)
		}
	}
}

func checkForwarding(f *Facts, found *findings) {
	// This is only a warning, because the chain's own rules may let the traffic pass.
	blocked := warning("The firewall drops the containers' traffic",
		"Docker's nftables backend doesn't open the machine's firewall, so containers can't reach or serve other machines.",
		`Set "firewall-backend": "iptables" in /etc/docker/daemon.json, and run 'systemctl restart docker'. If you have opened the firewall yourself, skip this check with '-ignore forwarding'.`)
	for _, m := range f.engines() {
		if chain := m.Facts.Engine.DroppingChain; chain != "" {
			found.add(blocked, m.Name, "the policy of %s is drop", chain)
		}
	}
}

func checkLiveRestore(f *Facts, found *findings) {
	disabled := warning("Docker's live restore is off", "Restarting or updating Docker stops all containers.",
		`Add "live-restore": true to /etc/docker/daemon.json, and run 'systemctl reload docker'.`)
	for _, m := range f.engines() {
		if m.Facts.Engine.StopsContainers {
			found.add(disabled, m.Name, "")
		}
	}
}

// checkLogDriver finds engines that are set up to send logs elsewhere. Cube overrides the log driver so that it can
// read and rotate the logs, so instance logs never reach the configured destination.
func checkLogDriver(f *Facts, found *findings) {
	bypassed := warning("Instance logs bypass Docker's log driver",
		"Cube always uses the json-file driver, so instance logs don't reach your log service.",
		"Add a logs block to the client configuration. If a log collector already reads Docker's files, skip this check with '-ignore log-driver'.")
	local := []string{"", "json-file", "local", "journald", "k8s-file", "none"}
	for _, m := range f.engines() {
		if driver := m.Facts.Engine.DefaultLogDriver; !slices.Contains(local, driver) && m.Facts.LogShipping == nil {
			found.add(bypassed, m.Name, "the default driver is %s", driver)
		}
	}
}

func checkStorageDriver(f *Facts, found *findings) {
	unsuitable := warning("Docker's storage driver is not suitable for production",
		"vfs copies the whole image for each container. Docker no longer supports aufs, devicemapper or overlay.",
		`Drain the node, set "storage-driver": "overlay2" in /etc/docker/daemon.json, and run 'systemctl restart docker'. Existing images and containers are not carried over.`)
	unsuitableDrivers := []string{"vfs", "aufs", "devicemapper", "overlay"}
	for _, m := range f.engines() {
		if driver := dockerAttribute(m, "storage"); slices.Contains(unsuitableDrivers, driver) {
			found.add(unsuitable, m.Name, "%s", driver)
		}
	}
}

func checkCgroups(f *Facts, found *findings) {
	const reason = "A single instance can exhaust the machine's resources and starve other instances."
	containers := warning("Docker can't enforce resource limits", reason,
		"Add cgroup_enable=memory to the kernel command line and reboot. For rootless Docker, set Delegate=cpu memory pids with 'systemctl edit user@.service'.")
	programs := warning("raw_exec can't enforce resource limits", reason,
		"Run the agent as root, with /sys/fs/cgroup mounted read-write.")
	for _, m := range responding(f.Nodes) {
		if e := m.Facts.Engine; e != nil {
			switch {
			case e.NoMemoryLimit:
				found.add(containers, m.Name, "no memory cgroup")
			case e.NoCPUShares:
				found.add(containers, m.Name, "no CPU cgroup")
			}
		}
		if m.Node.Drivers["raw_exec"].Attributes["cgroup"] == "none" {
			found.add(programs, m.Name, "cgroups are not writable")
		}
	}
}

func checkImages(f *Facts, found *findings) {
	const reason = "Running instances are not affected, but they can't move to a node without the image."
	gone := failure("Image can no longer be pulled", reason,
		"Push the image again, or update the job. If the login has expired, run 'docker login' as the agent's user.")
	unreachable := warning("Image registry is not reachable", reason,
		"Run 'docker pull' with the image on the node, and check the node's DNS, proxy and firewall settings.")
	for _, m := range f.engines() {
		for _, p := range m.Facts.Engine.PullFailures {
			i := unreachable
			if p.Permanent {
				i = gone
			}
			i.job = p.Job
			found.add(i, api.ShortImage(p.Image), "job %s on %s: %s", p.Job, m.Name, p.Error)
		}
	}
}

func checkMovedTags(f *Facts, found *findings) {
	moved := warning("A newer image exists", "The tag has moved in its registry, so the job may lack security fixes.",
		"Run the job's task file with 'cube task run -pull'.")
	for _, m := range f.engines() {
		for _, use := range m.Facts.Engine.MovedTags {
			found.add(moved, api.ShortImage(use.Image), "job %s", use.Job)
		}
	}
}

// checkImageCopies compares the nodes' copies of each image that has no digest. Unlike the cluster status, it includes
// copies that don't run yet.
func checkImageCopies(f *Facts, found *findings) {
	mixed := warning("Different images have the same name", "The instances of one version may run different code.",
		wording.MixedImagesHint)
	var copies model.ImageCopies
	reported := map[string]bool{}
	for _, m := range responding(f.Nodes) {
		for _, c := range m.Facts.ImageCopies {
			if conflict := copies.Add(m.Node, c); conflict != nil && !reported[c.Image] {
				reported[c.Image] = true
				found.add(mixed, c.Image, "%s", wording.MixedImages(conflict))
			}
		}
	}
}
